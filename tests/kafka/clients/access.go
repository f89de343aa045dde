// usage: sarama-access BOOTSTRAP AUTHORITY PASSWORD
// Creates, describes and deletes an ACL as the user tool, with version 0 of the requests.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"

	"github.com/Shopify/sarama"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	config := sarama.NewConfig()
	config.Version = sarama.V1_0_0_0
	config.Net.TLS.Enable, config.Net.TLS.Config = true, &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = true, "tool", os.Args[3]
	admin := must(sarama.NewClusterAdmin(os.Args[1:2], config))

	resource := sarama.Resource{ResourceType: sarama.AclResourceTopic, ResourceName: "wages"}
	acl := sarama.Acl{Principal: "User:bob", Host: "*", Operation: sarama.AclOperationRead, PermissionType: sarama.AclPermissionAllow}
	must(0, admin.CreateACL(resource, acl))
	filter := sarama.AclFilter{ResourceType: sarama.AclResourceAny, Principal: &acl.Principal,
		Operation: sarama.AclOperationAny, PermissionType: sarama.AclPermissionAny}
	if found := must(admin.ListAcls(filter)); len(found) != 1 || found[0].Resource != resource || *found[0].Acls[0] != acl {
		log.Fatal("the ACL reads back as ", found)
	}
	if deleted := must(admin.DeleteACL(filter, false)); len(deleted) != 1 {
		log.Fatal("it has deleted ", deleted)
	}
}
