"""Bugs in the store of Kafka's ACLs, credentials and quotas."""

from detectors import NamedTest
from entry import described

RIGHTS, PRINCIPALS, CHANGES = (f"engine/access/{name}.cc" for name in ("rights", "principals", "changes"))
CERTIFICATE = NamedTest("TheAclsOfACommonNameAdmitOnlyItsCurrentCertificate")

BUGS = [
    described("an ACL admits a certificate at every port", CERTIFICATE, RIGHTS, "!proof.has_certificate_acls || ", ""),
    described("an ACL admits the certificate of a removed user", CERTIFICATE, RIGHTS,
              "if (predates_removal(state, proof.name, *proof.issued_s)) return nullptr;", ""),
    described("an ACL for Create also shows the topic", NamedTest("AnOperationGivesOnlyItselfAndWhatKafkaImplies"), RIGHTS,
              "Acl::kDelete | Acl::kAlter)", "Acl::kDelete | Acl::kAlter | Acl::kCreate)"),
    described("a star as a prefix covers all names", NamedTest("PatternsAndPrincipalsCoverOnlyWhatTheyName"), RIGHTS,
              "!acl.is_prefix && acl.name == Acl::kAnyName", "acl.name == Acl::kAnyName"),
    described("an ACL is enough to take over a user of keys", NamedTest("OnlyAnAdminChangesCredentialsThatOpenOtherPorts"), PRINCIPALS,
              "!user.grants.empty() || has_key_grants(user)", "!user.grants.empty()"),
    described("a later right widens a password that an ACL has set", NamedTest("APasswordThatAnAclMayHaveSetGetsNoRightAtOtherPorts"), CHANGES,
              "exists && widens_delegated_password(", "false && widens_delegated_password("),
    described("the last credential takes a user of a certificate with it", NamedTest("OnlyAUserThatACredentialAddedGoesWithTheLastOne"),
              PRINCIPALS, "!is_empty || !user->ends_with_credentials", "!is_empty"),
    described("a later user inherits the ACLs of a removed one", NamedTest("ARemovedUserLeavesNothingToALaterOne"), CHANGES,
              "std::erase_if(next.principals, is_named) > 0 && !exists", "!exists && std::erase_if(next.principals, is_named) > 0"),
    described("a later user inherits the certificate of a removed one",
              NamedTest("ACertificateFromBeforeARemovalGetsNoRightsOfTheNextUser"), "engine/access/removals.cc",
              "issued_s <= removed_s", "issued_s < removed_s"),
    described("a forgotten removal admits the old certificate", NamedTest("AFullListOfRemovalsAdmitsNoOldCertificate"), CHANGES,
              "note_addition(next, name);", ""),
]
