/* The flotilla binary: its commands. */
#include <fcntl.h>
#include <stddef.h>
#include <unistd.h>

#include "tools/commands/schema/schema_topic.h"
#include "tools/commands/security/acl_command.h"
#include "tools/commands/security/audit.h"
#include "tools/commands/apply/apply.h"
#include "tools/commands/backup/backup.h"
#include "tools/commands/bench/bench.h"
#include "tools/commands/chaos/chaos.h"
#include "tools/cli/cli.h"
#include "tools/client/advertised.h"
#include "tools/client/client.h"
#include "tools/client/profile/profile.h"
#include "tools/commands/cluster/cluster.h"
#include "tools/commands/cluster/cluster_balance.h"
#include "tools/commands/cluster/cluster_fork.h"
#include "tools/commands/cluster/cluster_level.h"
#include "tools/commands/shell/completion.h"
#include "tools/commands/config/config_verbs.h"
#include "tools/commands/records/consume.h"
#include "tools/commands/debug/debug.h"
#include "tools/commands/dev/dev.h"
#include "tools/commands/debug/generate.h"
#include "tools/commands/group/group_change.h"
#include "tools/commands/group/group_explain.h"
#include "tools/commands/group/group_verbs.h"
#include "tools/commands/group/redrive.h"
#include "tools/commands/debug/log.h"
#include "tools/commands/debug/log_kept.h"
#include "tools/commands/link/link_command.h"
#include "tools/commands/node/node_replace_disk.h"
#include "tools/commands/node/node_command.h"
#include "tools/commands/partition/partition_describe.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/commands/partition/partition_explain.h"
#include "tools/commands/plan/plan_command.h"
#include "tools/commands/profile/profile_command.h"
#include "tools/commands/records/produce.h"
#include "tools/commands/security/quota_command.h"
#include "tools/commands/security/role_command.h"
#include "tools/commands/partition/force_recover.h"
#include "tools/commands/schema/schema_command.h"
#include "tools/server/server.h"
#include "tools/commands/top/top.h"
#include "tools/commands/tier/tier_adopt.h"
#include "tools/commands/tier/tier_free.h"
#include "tools/commands/tier/tier_inspect.h"
#include "tools/commands/topic/topic.h"
#include "tools/commands/topic/topic_change.h"
#include "tools/commands/topic/topic_clients.h"
#include "tools/commands/topic/topic_deleted.h"
#include "tools/commands/txn/txn_command.h"
#include "tools/commands/security/user_command.h"

/* The options of commands that have none of their own. */
static const struct cli_option read_options[] = {
    CLI_CLIENT_OPTIONS, CLI_OUTPUT_OPTION, CLI_WAIT_OPTION, {0}};
static const struct cli_option change_options[] = {CLI_CLIENT_OPTIONS,
                                                   CLI_UNASKED_OPTIONS,
                                                   CLI_OUTPUT_OPTION,
                                                   CLI_WAIT_OPTION,
                                                   {0}};
static const struct cli_option confirm_options[] = {CLI_CLIENT_OPTIONS,
                                                    CLI_CONFIRM_OPTIONS,
                                                    CLI_OUTPUT_OPTION,
                                                    CLI_WAIT_OPTION,
                                                    {0}};

/* clang-format off */
static const struct command commands[] = {
    {"server", "", 0, "Run one broker in the foreground.",
     NULL, server_options, server_run},
    {"dev", "", 0, "Run a local cluster for development.",
     dev_more, dev_options, dev_run},
    {"chaos", "[-- COMMAND...]", CLI_ANY,
     "Test an application under injected faults.",
     chaos_more, chaos_options, chaos_run},
    {"topic create", "NAME...", CLI_SOME, "Create topics.",
     NULL, topic_create_options, topic_create_run},
    {"topic list", "", 0, "List the topics.",
     NULL, topic_list_options, topic_list_run},
    {"topic describe", "TOPIC...", CLI_ANY,
     "Show partitions and configuration.",
     NULL, topic_describe_options, topic_describe_run},
    {"topic clients", "[TOPIC...]", CLI_ANY,
     "Show who writes and reads a topic.",
     topic_clients_more, topic_clients_options, topic_clients_run},
    {"topic alter", "TOPIC", 1, "Change a topic's configuration.",
     NULL, topic_alter_options, topic_alter_run},
    {"topic add-partitions", "TOPIC", 1, "Add partitions to a topic.",
     topic_add_partitions_more, topic_add_partitions_options,
     topic_add_partitions_run},
    {"topic trim", "TOPIC", 1, "Delete a topic's oldest records.",
     topic_trim_more, topic_trim_options, topic_trim_run},
    {"topic delete", "TOPIC...", CLI_SOME,
     "Delete topics with all their records.",
     topic_delete_more, topic_delete_options, topic_delete_run},
    {"topic undelete", "NAME", 1,
     "Bring back a recently deleted topic.",
     topic_undelete_more, topic_undelete_options, topic_undelete_run},
    {"apply", "", 0, "Make topics, ACLs and users match a YAML file.",
     apply_more, apply_options, apply_run},
    {"export", "", 0, "Print topics, ACLs and users as YAML.",
     export_more, export_options, export_run},
    {"produce", "TOPIC [FILE...]", CLI_SOME,
     "Write lines or files as records.",
     produce_more, produce_options, produce_run},
    {"consume", "TOPIC...", CLI_SOME, "Print records.",
     consume_more, consume_options, consume_run},
    {"group list", "", 0, "List consumer, share and streams groups.",
     NULL, read_options, group_list_run},
    {"group describe", "GROUP...", CLI_ANY, "Show members, offsets and lag.",
     NULL, group_describe_options, group_describe_run},
    {"group explain", "GROUP", 1, "Explain why a group is lagging.",
     group_explain_more, group_explain_options, group_explain_run},
    {"group reset-offsets", "GROUP", 1, "Reset a group's committed offsets.",
     group_reset_offsets_more, group_reset_offsets_options,
     group_reset_offsets_run},
    {"group redrive", "GROUP", 1, "Deliver a share group's dead letters again.",
     redrive_more, redrive_options, redrive_run},
    {"group delete-offsets", "GROUP", 1, "Delete a group's committed offsets.",
     group_delete_offsets_more, group_delete_offsets_options,
     group_delete_offsets_run},
    {"group delete", "GROUP...", CLI_SOME, "Delete groups and their offsets.",
     NULL, confirm_options, group_delete_run},
    {"txn list", "", 0, "List transactional ids and their states.",
     txn_list_more, txn_list_options, txn_list_run},
    {"txn describe", "ID", 1, "Show a transaction and its partitions.",
     NULL, read_options, txn_describe_run},
    {"txn abort", "[ID...]", CLI_ANY, "Abort open or hanging transactions.",
     txn_abort_more, txn_abort_options, txn_abort_run},
    {"schema list", "[SUBJECT]", CLI_ANY, "List subjects, or their versions.",
     schema_list_more, schema_list_options, schema_list_run},
    {"schema show", "[SUBJECT]", CLI_ANY, "Print a schema.",
     schema_show_more, schema_show_options, schema_show_run},
    {"schema register", "SUBJECT FILE", 2, "Add a version to a subject.",
     schema_register_more, schema_register_options, schema_register_run},
    {"schema check", "SUBJECT FILE", 2, "Check that a schema is compatible.",
     schema_check_more, schema_check_options, schema_check_run},
    {"schema audit", "[SUBJECT]", CLI_ANY,
     "Find Protobuf messages that can be misread.", schema_audit_more,
     schema_audit_options, schema_audit_run},
    {"schema delete", "SUBJECT...", CLI_SOME, "Delete subjects or a version.",
     schema_delete_more, schema_delete_options, schema_delete_run},
    {"schema compatibility", "[SUBJECT]", CLI_ANY,
     "Show or set a compatibility level.", schema_compatibility_more,
     schema_compatibility_options, schema_compatibility_run},
    {"schema mode", "[SUBJECT]", CLI_ANY, "Show or set the registry's mode.",
     schema_mode_more, schema_mode_options, schema_mode_run},
    {"schema import", "", 0, "Copy another registry, with the same ids.",
     schema_import_more, schema_import_options, schema_import_run},
    {"schema adopt", "", 0, "Let the registry own an existing topic.",
     schema_adopt_more, schema_adopt_options, schema_adopt_run},
    {"schema release", "", 0, "End the registry's ownership of its topic.",
     schema_release_more, schema_release_options, schema_release_run},
    {"schema skip-unreadable", "", 0, "Allow changes after unreadable records.",
     schema_skip_more, schema_skip_options, schema_skip_run},
    {"backup create", "DIR", 1, "Back up a cluster to a directory or bucket.",
     backup_create_more, backup_create_options, backup_create_run},
    {"backup list", "DIR", 1, "List the snapshots of a backup.",
     NULL, backup_list_options, backup_list_run},
    {"backup verify", "DIR", 1, "Check every byte of a backup.",
     backup_verify_more, backup_verify_options, backup_verify_run},
    {"backup restore", "DIR", 1, "Restore a cluster or topics from a backup.",
     backup_restore_more, backup_restore_options, backup_restore_run},
    {"backup prune", "DIR", 1, "Delete the older snapshots of a backup.",
     backup_prune_more, backup_prune_options, backup_prune_run},
    {"tier status", "[TOPIC...]", CLI_ANY,
     "Show the object store and the tiered topics.",
     tier_status_more, read_options, tier_status_run},
    {"tier verify", "[TOPIC...]", CLI_ANY, "Check every tiered object.",
     tier_verify_more, read_options, tier_verify_run},
    {"tier free", "[TOPIC...]", CLI_ANY,
     "Delete expired objects to free a full store.",
     tier_free_more, tier_free_options, tier_free_run},
    {"tier adopt", "GENERATION", 1,
     "Take over the objects of a cluster that is gone.",
     tier_adopt_more, tier_adopt_options, tier_adopt_run},
    {"cluster status", "", 0, "Show brokers and the state of partitions.",
     NULL, read_options, cluster_status_run},
    {"cluster health", "", 0, "Check the health of the cluster or a broker.",
     cluster_health_more, cluster_health_options, cluster_health_run},
    {"cluster finalize", "", 0, "Finalize an upgrade, preventing a rollback.",
     cluster_finalize_more, confirm_options, cluster_finalize_run},
    {"cluster force-recover", "", 0,
     "Recover the metadata after losing a majority.",
     cluster_recover_more, cluster_recover_options, cluster_recover_run},
    {"cluster fork", "NAME", 1,
     "Turn a copy of the data into a separate cluster.",
     cluster_fork_more, cluster_fork_options, cluster_fork_run},
    {"cluster balance", "", 0, "Spread replicas and leaders evenly.",
     cluster_balance_more, cluster_balance_options, cluster_balance_run},
    {"partition describe", "TOPIC[/N]...", CLI_SOME,
     "Show the replicas of partitions.", partition_describe_more,
     read_options, partition_describe_run},
    {"partition explain", "TOPIC[/N]", 1, "Explain why a partition is slow.",
     partition_explain_more, partition_explain_options, partition_explain_run},
    {"partition move", "TOPIC[/N]...", CLI_SOME,
     "Reassign replicas to other brokers.", partition_move_more,
     partition_move_options, partition_move_run},
    {"partition moves", "", 0, "List the reassignments in progress.", NULL,
     read_options, partition_moves_run},
    {"partition transfer-leader", "TOPIC[/N]...", CLI_SOME,
     "Make another replica the leader.", partition_transfer_more,
     partition_transfer_options, partition_transfer_run},
    {"partition force-recover", "TOPIC[/N]...", CLI_ANY,
     "Recover after losing a majority.", partition_recover_more,
     partition_recover_options, partition_recover_run},
    {"plan list", "", 0, "Show pending moves and their progress.",
     plan_list_more, read_options, plan_list_run},
    {"plan show", "PLAN", 1, "Show the partitions of a plan.", NULL,
     read_options, plan_show_run},
    {"plan cancel", "PLAN", 1, "Cancel a plan.", plan_cancel_more,
     change_options, plan_cancel_run},
    {"plan pause", "", 0, "Pause all replica moves.", plan_pause_more,
     change_options, plan_pause_run},
    {"plan resume", "", 0, "Resume replica moves.", NULL,
     change_options, plan_resume_run},
    {"plan limit", "RATE|auto", 1, "Throttle replica moves.",
     plan_limit_more, change_options, plan_limit_run},
    {"node list", "", 0, "List the brokers.", node_list_more, read_options,
     node_list_run},
    {"node drain", "ID", 1, "Move leadership or replicas off a broker.",
     node_drain_more, node_drain_options, node_drain_run},
    {"node undrain", "ID", 1,
     "Allow replicas and leaders on a broker again.", NULL,
     change_options, node_undrain_run},
    {"node remove", "ID", 1, "Remove a broker from the cluster.",
     node_remove_more, node_remove_options, node_remove_run},
    {"node replace", "ID", 1, "Replace a broker with another one.",
     node_replace_more, node_replace_options, node_replace_run},
    {"node replace-disk", "ID", 1,
     "Let a broker rejoin with an empty disk.",
     node_replace_disk_more, node_replace_disk_options, node_replace_disk_run},
    {"link create", "NAME", 1, "Mirror topics from another cluster.",
     link_create_more, link_create_options, link_create_run},
    {"link update", "LINK", 1, "Change a link's settings or credentials.",
     link_update_more, link_update_options, link_update_run},
    {"link list", "", 0, "List the cluster links and their lag.",
     NULL, read_options, link_list_run},
    {"link status", "LINK", 1, "Show a link's mirrors, lag and problems.",
     link_status_more, link_status_options, link_status_run},
    {"link pause", "LINK", 1, "Pause mirroring.",
     link_pause_more, link_pause_options, link_pause_run},
    {"link resume", "LINK", 1, "Resume mirroring, or cancel a promotion.",
     NULL, link_pause_options, link_resume_run},
    {"link verify", "LINK", 1, "Compare mirrors with their source.",
     link_verify_more, link_verify_options, link_verify_run},
    {"link promote", "LINK", 1, "Make mirrors writable once caught up.",
     link_promote_more, link_promote_options, link_promote_run},
    {"link failover", "LINK", 1, "Make mirrors writable without the source.",
     link_failover_more, link_failover_options, link_failover_run},
    {"link rebuild", "LINK", 1, "Set topics aside and mirror them again.",
     link_rebuild_more, link_rebuild_options, link_rebuild_run},
    {"link delete", "LINK", 1, "Delete a link and its credentials.",
     link_delete_more, confirm_options, link_delete_run},
    {"config get", "[KEY...]", CLI_ANY, "Show configuration.",
     config_get_more, config_get_options, config_get_run},
    {"config set", "[KEY=VALUE...]", CLI_ANY, "Change configuration.",
     config_set_more, config_set_options, config_set_run},
    {"quota get", "", 0, "Show client quotas.",
     quota_get_more, quota_get_options, quota_get_run},
    {"quota set", "[KEY=NUMBER...]", CLI_ANY, "Set or remove client quotas.",
     quota_set_more, quota_set_options, quota_set_run},
    {"user create", "NAME", 1, "Create a user, or change a password.",
     user_create_more, read_options, user_create_run},
    {"user list", "", 0, "List the SCRAM users.",
     NULL, read_options, user_list_run},
    {"user delete", "NAME", 1, "Delete a user.",
     user_delete_more, confirm_options, user_delete_run},
    {"acl allow", "USER OPERATION RESOURCE", 3,
     "Add an ACL that allows an operation.",
     acl_more, acl_options, acl_allow_run},
    {"acl deny", "USER OPERATION RESOURCE", 3,
     "Add an ACL that denies an operation.",
     acl_more, acl_options, acl_deny_run},
    {"acl remove", "USER OPERATION RESOURCE", 3,
     "Remove an ACL.",
     acl_more, acl_remove_options, acl_remove_run},
    {"acl list", "", 0, "List the ACLs.",
     NULL, acl_list_options, acl_list_run},
    {"acl test", "USER OPERATION RESOURCE", 3,
     "Explain whether an operation is allowed.",
     acl_test_more, acl_test_options, acl_test_run},
    {"role add", "ROLE MEMBER...", CLI_SOME, "Add users or groups to a role.",
     role_add_more, role_member_options, role_add_run},
    {"role remove", "ROLE MEMBER...", CLI_SOME,
     "Remove users or groups from a role.",
     role_remove_more, role_member_options, role_remove_run},
    {"role list", "", 0, "List the roles and their members.",
     NULL, read_options, role_list_run},
    {"role describe", "ROLE", 1, "Show a role's members and ACLs.",
     NULL, read_options, role_describe_run},
    {"role delete", "ROLE", 1, "Delete a role's members and ACLs.",
     role_delete_more, confirm_options, role_delete_run},
    {"profile create", "NAME", 1, "Save a cluster's connection settings.",
     profile_create_more, profile_create_options, profile_create_run},
    {"profile use", "NAME", 1, "Choose the current profile.",
     profile_use_more, profile_use_options, profile_use_run},
    {"profile list", "", 0, "List the connection profiles.",
     NULL, profile_read_options, profile_list_run},
    {"profile show", "[NAME]", CLI_ANY, "Show a profile, without its secrets.",
     NULL, profile_read_options, profile_show_run},
    {"profile delete", "NAME", 1, "Delete a profile.",
     NULL, profile_delete_options, profile_delete_run},
    {"top", "", 0, "Show the busiest clients, topics or brokers.",
     top_more, top_options, top_run},
    {"audit", "", 0, "Show the audit log.",
     audit_more, audit_options, audit_run},
    {"bench produce", "TOPIC", 1,
     "Measure produce throughput and latency.", bench_produce_more,
     bench_produce_options, bench_produce_run},
    {"bench consume", "TOPIC", 1, "Measure consume throughput.", NULL,
     bench_consume_options, bench_consume_run},
    {"bench latency", "TOPIC", 1,
     "Measure end-to-end latency.", bench_latency_more,
     bench_latency_options, bench_latency_run},
    {"log dump", "PATH", 1, "Show the batches of a partition's files.",
     log_more, log_dump_options, log_dump_run},
    {"log verify", "PATH", 1, "Check a partition's files for corruption.",
     log_more, log_verify_options, log_verify_run},
    {"log kept", "DIR...", CLI_SOME, "List the files that repairs have kept.",
     log_kept_more, log_kept_options, log_kept_run},
    {"debug bundle", "", 0, "Collect diagnostics for a bug report.",
     debug_bundle_more, debug_bundle_options, debug_bundle_run},
    {"generate alerts", "", 0, "Print Prometheus alerting rules.",
     generate_alerts_more, generate_options, generate_alerts_run},
    {"generate dashboard", "", 0, "Print a Grafana dashboard.",
     NULL, generate_options, generate_dashboard_run},
    {"completion", "bash|zsh|fish", 1, "Print a shell's completion script.",
     completion_more, completion_options, completion_run},
    {"man", "", 0, "Print the manual page.", NULL, man_options, man_run},
    {NULL, NULL, 0, NULL, NULL, NULL, NULL},
};
/* clang-format on */

/* One that is closed would be the next file or socket that is opened, and get
 * what is printed. Input and output fail as closed ones do. */
static void hold_standard_streams(void)
{
    static const int modes[] = {O_WRONLY, O_RDONLY, O_WRONLY};
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)open("/dev/null", modes[fd]);
        }
    }
}

int main(int argc, char **argv)
{
    hold_standard_streams();
    const struct cli_client client = {
        .configure = profile_configure,
        .name_cluster = profile_name_cluster,
        .explain_failure = advertised_explain_failure};
    int status = cli_main(commands, client, argc, argv);
    if (client_is_given_up()) {
        _exit(status); /* what was printed is written out */
    }
    return status;
}
