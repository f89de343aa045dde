// The help of `sluice` beyond its options: the groups of commands, the actions, and the examples.
#pragma once

#include <array>

#include "tools/cli/manual.h"
#include "tools/node/option_groups.h"

namespace sluice::tools {

inline constexpr auto kMemberHelp = std::to_array<ActionHelp>({
    {"list", "Lists the members with their roles, zones and addresses.", "sluice member list"},
    {"promote NODE",
     "Makes a learner a voter. The command waits until all groups have made the change. If you "
     "interrupt it, the change continues.",
     "sluice member promote 4 --cluster-id shop"},
    {"replace NODE --by N",
     "Replaces a node by a learner, for example after its disk has failed. Start the new node with "
     "'sluice serve --join' first. The command waits until all groups have made the change. If you "
     "interrupt it, the change continues.",
     "sluice member replace 3 --by 4 --cluster-id shop"},
    {"remove NODE",
     "Removes a node permanently. A voter hands its vote to a learner that is up, preferably in a "
     "zone with few other voters. The command waits until all groups have made the change. If you "
     "interrupt it, the change continues. Exit status 3: a group without a leader has not "
     "confirmed the change, so keep the node running.",
     "sluice member remove 3 --cluster-id shop\n"
     "sluice member remove 3 --voters 2 --cluster-id shop"},
    {"move NODE --address HOST:PORT",
     "Changes the address of a node. The command waits until all groups have made the change. If "
     "you interrupt it, the change continues.",
     "sluice member move 3 --address 10.0.0.7:7000 --cluster-id shop"},
    {"fill NODES",
     "Lets nodes take replicas of placed groups. The command waits until all groups have made the "
     "change. If you interrupt it, the change continues.",
     "sluice member fill 4-6 --cluster-id shop"},
    {"drain NODES",
     "Moves the replicas of placed groups away from nodes. The command waits until all groups have "
     "made the change. If you interrupt it, the change continues. Exit status 3: a group without a "
     "leader has not confirmed it.",
     "sluice member drain 4,5 --cluster-id shop"},
    {"set NODE",
     "Changes the zone of a node, or puts it into maintenance. Automatic membership does not "
     "replace a node in maintenance.",
     "sluice member set 3 --zone b --cluster-id shop\n"
     "sluice member set 3 --maintenance --cluster-id shop"},
});

inline constexpr auto kGroupHelp = std::to_array<ActionHelp>({
    {"list", "Lists each group with its leader, indexes, size and retention.",
     "sluice group list\n"
     "sluice group list --moves"},
    {"names [GROUP]", "Lists the names that begin with GROUP, each with the number of its group.",
     "sluice group names acme/"},
    {"describe GROUP", "Shows the state and all options of one group.",
     "sluice group describe orders"},
    {"create", "Adds groups while the cluster serves. With --name, the command is idempotent.",
     "sluice group create --name orders --cluster-id shop\n"
     "sluice group create --count 100 --replicas 3 --cluster-id shop"},
    {"set GROUP",
     "Changes the retention, options, replica count, fsync policy or name of groups. --replicas "
     "and --fsync each need a command of their own, and a name is for one group.",
     "sluice group set orders --retain-age 7d --cluster-id shop\n"
     "sluice group set orders --local-age 6h --cluster-id shop\n"
     "sluice group set 1-500,502 --retain-bytes 10GiB --cluster-id shop\n"
     "sluice group set 1-500 --fsync always --cluster-id shop"},
    {"move GROUP --to NODES", "Pins the replicas of groups to the nodes that you name.",
     "sluice group move 7 --to 2,4,6 --cluster-id shop"},
    {"hand-over GROUP",
     "Ends the claim of 'sluice copy' on its targets, so that applications can append to them. A "
     "copy that still runs stops.",
     "sluice group hand-over 0-500 --cluster-id standby"},
    {"delete GROUP", "Deletes a group with all its entries.",
     "sluice group delete orders --cluster-id shop"},
});

inline constexpr auto kTopicHelp = std::to_array<ActionHelp>({
    {"list", "Lists the topics.", "sluice topic list"},
    {"describe NAME", "Shows the partitions and options of a topic.",
     "sluice topic describe orders"},
    {"create NAME", "Creates a topic.",
     "sluice topic create orders --partitions 12\n"
     "sluice topic create prices --set cleanup.policy=compact"},
    {"grow NAME --partitions N", "Adds partitions to a topic, up to the given total.",
     "sluice topic grow orders --partitions 24"},
    {"configure NAME", "Changes the options or the replica count of a topic.",
     "sluice topic configure orders --set retention.ms=86400000\n"
     "sluice topic configure orders --unset retention.ms"},
    {"compact NAME", "Enables compaction for a topic of the old format.",
     "sluice topic compact prices --cluster-id shop"},
    {"trim NAME --before OFFSET", "Deletes the records before an offset.",
     "sluice topic trim orders --partition 0 --before 1000 --cluster-id shop"},
    {"delete NAME", "Deletes a topic with its records and committed offsets.",
     "sluice topic delete orders --cluster-id shop"},
});

inline constexpr auto kArchiveHelp = std::to_array<ActionHelp>({
    {"skip",
     "Frees the disks during an outage of the store. The nodes drop the trimmed entries and "
     "deleted logs that the archive lacks, so it gets a gap.",
     "sluice archive skip --cluster-id shop"},
    {"adopt",
     "Goes on with the prefix that the nodes name, although it is empty or the cluster has lost "
     "entries. No other cluster may write there.",
     "sluice archive adopt --cluster-id shop"},
    {"off",
     "Ends the archive, after all nodes have restarted without --archive. Evicted entries can no "
     "longer be read.",
     "sluice archive off --cluster-id shop"},
});

inline constexpr auto kStandbyHelp = std::to_array<ActionHelp>({
    {"list", "Lists the standbys, each with its prefix and its limit.", "sluice standby list"},
    {"forget NAME", "Lets trims and retention pass the records that a standby has not confirmed.",
     "sluice standby forget standby-1 --cluster-id shop"},
});

inline constexpr auto kConsumerHelp = std::to_array<ActionHelp>({
    {"list", "Lists the consumers with their lag.", "sluice consumer list"},
    {"describe NAME", "Shows the offsets of a consumer, and which member reads each log.",
     "sluice consumer describe billing"},
    {"seek NAME", "Moves the committed offsets of a consumer.",
     "sluice consumer seek billing --to first --cluster-id shop\n"
     "sluice consumer seek billing --since 2h --cluster-id shop"},
    {"forget [NAME]", "Deletes the offsets of a consumer, or those of all idle ones.",
     "sluice consumer forget billing --cluster-id shop\n"
     "sluice consumer forget --idle 30d --cluster-id shop"},
    {"init", "Creates the default offsets group, in which consumers commit their offsets.",
     "sluice consumer init --cluster-id shop"},
});

inline constexpr auto kConfigHelp = std::to_array<ActionHelp>({
    {"list", "Shows the settings of all nodes, and where each value comes from.",
     "sluice config list"},
    {"get SETTING", "Prints one value, or a table if the nodes differ.", "sluice config get fsync"},
    {"set SETTING=VALUE...",
     "Changes settings on all nodes, also on those that are down. 'set fsync=always' succeeds when "
     "each group has all acknowledged entries on the disks of a majority. A weaker policy first "
     "waits for open Kafka transactions.",
     "sluice config set fsync=interval=10ms --cluster-id shop\n"
     "sluice config set commit-wait=1ms commit-bytes=64KiB --cluster-id shop"},
    {"unset SETTING...", "Lets each node use its own option again.",
     "sluice config unset commit-wait --cluster-id shop"},
});

inline constexpr auto kLeaderHelp = std::to_array<ActionHelp>({
    {"transfer",
     "Transfers the leadership of one group (--group), or of all groups that a node leads "
     "(--from). Use it before maintenance. Appends wait until the next leader is known.",
     "sluice leader transfer --from 2 --cluster-id shop\n"
     "sluice leader transfer --group orders --to 3 --cluster-id shop"},
});

inline constexpr auto kTlsHelp = std::to_array<ActionHelp>({
    {"init", "Creates a CA, and a --tls-dir for each node and for the first admin.",
     "sluice tls init --dir tls --nodes 3"},
    {"node NAME", "Issues the certificate of one more node.",
     "sluice tls node 4 --dir tls --host node4.example.com"},
    {"user NAME", "Issues the client certificate of a user.", "sluice tls user billing --dir tls"},
    {"renew",
     "Replaces all certificates. Use --keep-authority before they expire. Without that option it "
     "also rotates the CA, which a stolen key makes necessary. Old and new certificates work "
     "together.",
     "sluice tls renew --keep-authority --dir tls\n"
     "sluice tls renew --dir tls"},
    {"retire", "Ends the trust in all certificates of earlier CAs. It fails if there is none.",
     "sluice tls retire --dir tls"},
    {"list", "Lists the certificates, and when they expire.", "sluice tls list --dir tls"},
});

inline constexpr auto kAccessHelp = std::to_array<ActionHelp>({
    {"both",
     "Encrypts the links between nodes, and still admits clients without a login. Such a client is "
     "the user anonymous. This mode is the step between open and secure.",
     "sluice access both --cluster-id shop"},
    {"secure", "Admits only users, over TLS.", "sluice access secure --cluster-id shop"},
    {"open",
     "Admits everybody with all rights, and deletes the users. All nodes must run with --open.",
     "sluice access open --forget-users --cluster-id shop"},
});

inline constexpr auto kUserHelp = std::to_array<ActionHelp>({
    {"list", "Lists the users with their rights and limits.", "sluice user list"},
    {"add NAME",
     "Adds a user. It logs in with a certificate of this name ('sluice tls user'), or with a "
     "password.",
     "sluice user add billing --rights read,append --on 3-5 --cluster-id shop"},
    {"grant NAME", "Gives rights to a user.",
     "sluice user grant billing --rights read --on-topics 'orders-*' --cluster-id shop"},
    {"revoke NAME",
     "Takes rights from a user. It fails if the user keeps one of them in another way: as "
     "anonymous, by a right on the group of a topic or key, or by an ACL.",
     "sluice user revoke billing --rights append --on 5 --cluster-id shop"},
    {"limit NAME", "Changes the quotas of a user.",
     "sluice user limit billing --bytes-per-s 10MiB --cluster-id shop"},
    {"password NAME", "Sets or removes the password of a user.",
     "sluice user password billing --new-password-file billing.txt --cluster-id shop"},
    {"remove NAME",
     "Removes a user, closes its connections, and ends the certificates that it has so far. It "
     "fails if the user keeps rights as anonymous.",
     "sluice user remove billing --cluster-id shop"},
});

inline constexpr auto kBenchOptionGroups = std::to_array<OptionGroup>({
    {"Load", "*"},
    {"Results", "sweep runs json plot timeline csv compare with"},
    {"Nodes that the benchmark starts",
     "nodes groups shards fsync commit-bytes commit-wait data-dir batch-bytes-max segment-bytes "
     "writes-inflight-max inflight-bytes-max busy-poll-us retain in-process node-program keep"},
    {"A running cluster", "cluster scratch force cluster-id tls-dir user password-file"},
});

inline constexpr auto kSluiceManual = std::to_array<CommandHelp>({
    {.name = "serve",
     .heading = "Run a node",
     .examples = "sluice serve --cluster-id shop --data-dir /srv/sluice --listen 10.0.0.1:7000 "
                 "--tls-dir tls/node-1 --seeds 10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000\n"
                 "sluice serve --cluster-id shop --data-dir /srv/sluice --listen 10.0.0.4:7000 "
                 "--tls-dir tls/node-4 --join 10.0.0.1:7000",
     .usual_options = "cluster-id data-dir listen seeds join fsync tls-dir open metrics",
     .option_groups = kNodeOptionGroups},
    {.name = "kafka",
     .heading = "Run a node",
     .examples = "sluice kafka --cluster-id shop --data-dir /srv/sluice --listen 10.0.0.1:7000 "
                 "--kafka 10.0.0.1:9092 --tls-dir tls/node-1 --seeds "
                 "10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000",
     .usual_options =
         "cluster-id data-dir listen seeds join kafka kafka-advertise fsync tls-dir open metrics",
     .option_groups = kNodeOptionGroups},
    {.name = "etcd", .heading = "Run a node"},
    {.name = "redis", .heading = "Run a node"},
    {.name = "init",
     .heading = "Run a node",
     .examples = "sluice init --cluster-id shop --tls-dir tls/node-1"},
    {.name = "doctor",
     .heading = "Run a node",
     .examples = "sluice doctor --data-dir /srv/sluice --listen 10.0.0.1:7000",
     .usual_options = "json data-dir listen cluster-id fsync",
     .option_groups = kNodeOptionGroups},
    {.name = "append",
     .heading = "Read and write",
     .examples = "sluice append events.txt --group orders\n"
                 "sluice append events.txt --topic orders --key customer-7"},
    {.name = "read",
     .heading = "Read and write",
     .examples = "sluice read --group orders --last 10 --follow\n"
                 "sluice read --group orders --since 2h --until 1h --times\n"
                 "sluice read --topic orders --format json"},
    {.name = "replay",
     .heading = "Read and write",
     .examples = "sluice replay --group orders --format json"},
    {.name = "follow",
     .heading = "Read and write",
     .examples = "sluice follow acme/\n"
                 "sluice follow acme/ --checkpoints acme.json --standby audit --keep-bytes 4GiB"},
    {.name = "pipe", .heading = "Read and write", .examples = "sluice pipe --compression lz4"},
    {.name = "acquire",
     .heading = "Read and write",
     .examples = "sluice acquire --group orders --owner db-7 --lease 5s\n"
                 "sluice acquire --group orders --owner admin --force"},
    {.name = "trim",
     .heading = "Read and write",
     .examples = "sluice trim --group orders --before 7d"},
    {.name = "group", .heading = "Read and write", .actions = kGroupHelp},
    {.name = "topic", .heading = "Read and write", .actions = kTopicHelp},
    {.name = "consumer", .heading = "Read and write", .actions = kConsumerHelp},
    {.name = "standby", .heading = "Read and write", .actions = kStandbyHelp},
    {.name = "postgres", .heading = "Read and write"},
    {.name = "status",
     .heading = "Operate a cluster",
     .examples = "sluice status\n"
                 "sluice status --watch"},
    {.name = "health", .heading = "Operate a cluster", .examples = "sluice health --json"},
    {.name = "member", .heading = "Operate a cluster", .actions = kMemberHelp},
    {.name = "leader", .heading = "Operate a cluster", .actions = kLeaderHelp},
    {.name = "config", .heading = "Operate a cluster", .actions = kConfigHelp},
    {.name = "upgrade",
     .heading = "Operate a cluster",
     .examples = "sluice upgrade --check --cluster-id shop\n"
                 "sluice upgrade --cluster-id shop"},
    {.name = "tls", .heading = "Security", .actions = kTlsHelp},
    {.name = "access",
     .heading = "Security",
     .examples = "sluice access\n"
                 "sluice access secure --cluster-id shop",
     .actions = kAccessHelp},
    {.name = "user", .heading = "Security", .actions = kUserHelp},
    {.name = "backup",
     .heading = "Backup and recovery",
     .examples = "sluice backup /backup/shop\n"
                 "sluice backup /backup/shop --follow --every 1m --keep-age 30d\n"
                 "sluice backup s3://logs/shop --archive-key-file /etc/sluice/archive.key\n"
                 "sluice backup /backup/shop --list\n"
                 "sluice backup verify /backup/shop\n"
                 "sluice backup expire /backup/shop --keep-runs 7"},
    {.name = "restore",
     .heading = "Backup and recovery",
     .examples = "sluice restore /backup/shop --cluster-id shop-2 --node-id 1 --data-dir "
                 "/srv/sluice --to-time 2026-12-19T08:30:00Z\n"
                 "sluice restore s3://logs/shop --log orders --to-time 2026-12-19T08:30:00Z --as "
                 "orders-2\n"
                 "sluice restore /backup/shop --check"},
    {.name = "archive", .heading = "Backup and recovery", .actions = kArchiveHelp},
    {.name = "copy",
     .heading = "Backup and recovery",
     .examples = "sluice copy --all --follow --to 10.1.0.1:7000 --to-cluster-id standby"},
    {.name = "recover",
     .heading = "Backup and recovery",
     .examples = "sluice recover --accept-data-loss --cluster-id shop --data-dir /srv/sluice\n"
                 "sluice recover --lost 2,3 --cluster 10.0.0.1:7000 --cluster-id shop"},
    {.name = "salvage",
     .heading = "Backup and recovery",
     .examples = "sluice salvage --accept-data-loss --cluster-id shop --data-dir /srv/sluice"},
    {.name = "inspect", .heading = "Backup and recovery", .examples = "sluice inspect /srv/sluice"},
    {.name = "bench",
     .heading = "Measure and tune",
     .examples = "sluice bench --entry-bytes 1024 --seconds 10\n"
                 "sluice bench --sweep fsync=always,never --seconds 10 --plot sweep.svg\n"
                 "sluice bench --cluster 10.0.0.1:7000 --rate 5000",
     .usual_options = "entry-bytes rate outstanding seconds",
     .option_groups = kBenchOptionGroups},
    {.name = "tune",
     .heading = "Measure and tune",
     .examples = "sluice tune --data-dir /srv/sluice --p99 5ms\n"
                 "sluice tune --cluster 10.0.0.1:7000 --rate 5000"},
    {.name = "version", .heading = "Other commands", .examples = "sluice version"},
});

}  // namespace sluice::tools
