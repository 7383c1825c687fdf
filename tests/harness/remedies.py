"""The commands that Kvorum advises, and the tests that run them and compare the records afterwards."""
import re

from page import run_in_cluster

# The commands that only show something.
READ_ONLY = {"acl check", "backup ls", "backup status", "backup verify", "client ls", "config explain", "consume", "dir ls", "events",
             "group describe", "group ls", "health", "log dump", "mirror status", "node can-stop", "quorum status", "status", "stray ls", "top",
             "schema verify", "topic describe", "topic ls", "trash ls", "txn describe", "txn find-hanging", "txn ls"}

# command: {situation: test}
REMEDIES = {
    "backup create": {
        "a damaged backup": "tiering/test_healing.py::test_a_backup_uploads_again_what_is_bad"},
    "backup new-folder": {
        "an older cluster": "tiering/test_folder.py::test_an_offline_copy_keeps_the_newer_backups",
        "an older bucket": "tiering/test_folder.py::test_an_older_bucket_is_not_written"},
    "backup restore": {
        "a restore waits for space": "recovery/test_room.py::test_a_restore_waits_for_the_disk_of_a_follower_and_is_cancelled"},
    "config set": {
        "_schemas is not compacted": "registry/test_store_takeover.py::test_status_names_what_is_wrong_with_the_topic",
        "a full disk": "recovery/test_remedies.py::test_a_full_disk_gets_space_or_loses_only_the_named_topic",
        "three full disks": "recovery/test_full_disk.py::test_shorter_retention_frees_three_full_nodes",
        "weak recorded defaults": "recovery/test_remedies.py::test_weak_defaults_that_outlive_the_files_are_raised",
        "a held deletion": "recovery/test_agreement.py::test_a_held_deletion_is_visible_and_one_command_ends_it",
        "a record is too large": "recovery/test_remedies.py::test_a_record_that_is_too_large_gets_room"},
    "dir remove": {
        "an offline directory": "cli/test_directories.py::losing"},
    "dir replace": {
        "a lost disk": "cli/test_directories.py::losing",
        "a lost metadata disk": "cli/test_directories.py::losing_metadata"},
    "dir uncordon": {
        "a cordoned directory": "recovery/test_remedies.py::test_a_cordon_of_a_directory_ends"},
    "feature upgrade": {
        "an old feature level": "upgrade/test_stored_data.py::test_stored_data"},
    "group reset": {
        "offsets beyond the end": "recovery/test_remedies.py::test_an_unclean_election_comes_after_starting_the_node_and_keeps_the_tail"},
    "group rm-offsets": {
        "the source has deleted them": "mirror/test_groups.py::test_verify_names_offsets_that_the_source_deleted"},
    "group rm": {
        "a mirror skips the group": "mirror/test_groups.py::test_the_check_names_what_it_leaves_behind"},
    "leader elect": {
        "the last in-sync replica is down": "recovery/test_remedies.py::test_an_unclean_election_comes_after_starting_the_node_and_keeps_the_tail",
        "the last leader is awaited": "recovery/test_last_leader.py::test_an_unclean_election_ends_the_wait",
        "several replicas are behind": "recovery/test_unclean.py::test_the_longest_live_log_wins"},
    "log repair": {
        "lost tiered records": "tiering/test_lost_records.py::test_only_the_lost_offsets_are_given_up",
        "no intact copy": "recovery/test_loss.py::test_one_flipped_bit_in_the_only_copy_costs_one_batch",
        "compacted differently": "recovery/test_loss.py::test_from_uses_a_copy_that_was_compacted_differently"},
    "mirror failover": {
        "the source has lost records": "mirror/test_halts.py::test_a_source_that_lost_records"},
    "mirror pause": {
        "a first copy waits for space": "recovery/test_room.py::test_a_first_copy_waits_but_a_standby_that_has_caught_up_does_not"},
    "mirror promote": {
        "a write to a copy": "mirror/test_migration.py::test_a_secured_migration_with_a_broker_killed_on_each_side"},
    "mirror reverse": {
        "an unfinished reversal": "mirror/test_standby.py::test_a_planned_switch_waits_and_can_be_given_up"},
    "mirror recopy": {
        "a lost object of a tiered copy": "mirror/test_storage.py::test_a_lost_object_is_copied_again",
        "a rehearsed failover": "mirror/test_verdicts.py::test_a_rehearsed_failover_is_skipped_until_it_is_copied_again",
        "a gap": "mirror/test_halts.py::test_records_that_the_source_deleted_too_early",
        "a new topic of that name": "mirror/test_halts.py::test_a_topic_that_was_created_again"},
    "mirror resume": {
        "a purged topic": "mirror/test_continuity.py::test_a_purged_topic_continues_at_the_start_of_the_source",
        "the source is back": "mirror/test_halts.py::test_a_topic_that_was_deleted_by_mistake"},
    "node drain": {
        "a cordoned broker": "recovery/test_status.py::test_a_disk_that_fills_up_and_a_cordon_are_warnings"},
    "quorum add": {
        "a controller without a vote": "recovery/test_remedies.py::test_a_controller_gets_its_vote",
        "too few voters": "recovery/test_remedies.py::test_a_weak_quorum_gets_its_voters"},
    "quorum recover": {
        "the only voter has lost metadata": "damage/story.py::recover_quorum",
        "the only voter is an old copy": "recovery/test_quorum.py::test_the_only_controller_is_restored_from_an_old_copy",
        "a lost majority": "recovery/test_quorum.py::test_two_of_three_disks_are_lost_under_load",
        "an interrupted recovery": "recovery/test_quorum.py::test_the_command_can_be_killed_at_each_step"},
    "quorum rejoin": {
        "obsolete metadata": "recovery/test_quorum.py::test_two_of_three_separate_controllers_are_lost"},
    "quota set": {
        "a client floods the cluster": "cli/test_busy_clients.py::test_the_flooding_client_is_named_slowed_and_disconnected",
        "a quota of a mirror's source": "mirror/test_groups.py::test_the_check_names_what_it_leaves_behind"},
    "rebalance": {
        "a reassignment waits for space": "recovery/test_room.py::test_a_reassignment_waits_keeps_the_trash_and_is_cancelled",
        "group offsets with one replica": "recovery/test_remedies.py::test_offsets_with_one_replica_get_more"},
    "stray restore": {
        "a truncated tail": "recovery/test_remedies.py::test_an_unclean_election_comes_after_starting_the_node_and_keeps_the_tail"},
    "stray rm": {
        "stray logs that are restored": "recovery/test_trash.py::test_stray_logs_become_a_topic"},
    "topic alter": {
        "replicas that an earlier restore left out": "upgrade/test_old_data.py::test_lost_replicas"},
    "topic restore": {
        "_schemas was deleted": "registry/test_store_ids.py::test_the_topic_is_deleted_and_erased",
        "a retiring node has the last copy": "recovery/test_trash_losses.py::test_the_last_copies_leave_with_a_broker",
        "a deleted topic": "recovery/test_trash.py::test_a_deleted_topic_returns_after_a_restart_of_all_nodes"},
    "topic rm": {
        "three full disks": "recovery/test_full_disk.py::test_deletion_frees_three_full_nodes_after_a_crash"},
    "trash rm": {
        "_schemas was deleted": "registry/test_store_ids.py::test_the_topic_is_deleted_and_erased",
        "no free inodes": "recovery/test_volume_kinds.py::test_a_lack_of_inodes_is_named_and_spares_a_trash_that_cannot_end_it",
        "records must be erased": "recovery/test_trash.py::test_purging_and_expiry_erase_the_files"},
    "txn abort": {
        "a hanging transaction": "recovery/test_status.py::test_a_hanging_transaction_is_named_and_aborted"},
    "user set": {
        "a listener without users": "security/test_first_users.py::test_a_listener_without_users_is_reported_until_one_exists"},
}

# Likewise for remedies that are no command.
BY_HAND = {
    "move replicas": {
        "a full disk": "recovery/test_remedies.py::test_an_only_replica_moves_off_a_full_disk"},
    "move the logs back": {
        "disks were merged after a crash": "recovery/test_disks.py::test_a_merge_after_a_crash_is_refused_and_its_advice_saves_the_journal"},
    "give all brokers one bucket": {
        "two copies of the bucket": "tiering/test_folder.py::test_brokers_with_two_copies_of_the_bucket_write_to_one"},
    "wait for the rebuild": {
        "a lost manifest": "tiering/test_healing.py::test_a_manifest_is_rebuilt"},
    "put the object back": {
        "lost tiered records": "tiering/test_healing.py::test_the_advice_for_a_lost_object_keeps_the_rest"},
    "repair the bucket": {
        "a full disk": "tiering/test_advice.py::test_a_disk_that_fills_while_the_bucket_fails_needs_only_the_bucket"},
    "enlarge the volume": {
        "a full disk": "recovery/test_remedies.py::test_a_full_disk_gets_space_or_loses_only_the_named_topic"},
    "move the directory aside": {
        "a replaced voter returns": "recovery/test_remedies.py::test_a_replaced_directory_that_returns_is_moved_aside"},
    "add the path to log.dirs": {
        "an offline directory": "cli/test_directories.py::losing"},
    "start the broker": {
        "it has the intact copy": "recovery/test_repair.py::test_the_repair_waits_for_the_replica_with_the_good_copy"},
}


def advised(text, command, **values):
    """The first `kvorum COMMAND …` in a message, with values for its placeholders."""
    found = re.search(rf"kvorum {command}\b.*?(?=[)`]|[.,;]? *$|[.,;] )", text, re.MULTILINE)
    assert found, f"kvorum {command} is not advised:\n{text}"
    return re.sub(r"\b[A-Z]+\b", lambda word: str(values.get(word[0], word[0])), found[0])


def type_line(cluster, line, typed="yes\n", code=0, user="admin"):
    """Runs a command line on a terminal. `typed` is the response to a question."""
    result = run_in_cluster(cluster, line, typed, "30s", user)
    assert result.code == code, f"{line}: exit code {result.code}\n{result.text}"
    return result
