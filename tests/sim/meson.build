# The simulated world alone, for unit tests of any room.
sim_lib = static_library('sim',
  files('sim_bucket.c', 'sim_conn.c', 'sim_disk.c', 'sim_disk_cut.c', 'sim_disk_rot.c', 'sim_env.c', 'sim_fs.c', 'sim_image.c',
    'sim_journal.c', 'sim_kind.c', 'sim_select.c', 'sim_lane.c', 'sim_lookup.c', 'disks/sim_mounts.c', 'sim_net.c', 'sim_world.c'),
  include_directories: root_inc, dependencies: [kb_dep, log_dep], override_options: often_run)
sim_dep = declare_dependency(link_with: sim_lib, include_directories: root_inc,
  dependencies: kb_dep)

# Kafka clients in it, and what judges a run.
sim_clients_lib = static_library('sim_clients',
  files('sim_admin.c', 'sim_admin_check.c', 'sim_audit_check.c', 'sim_auditor.c', 'sim_session_check.c',
    'sim_checks.c', 'sim_client.c',
    'sim_compact_check.c', 'sim_consumer.c', 'sim_deleter.c', 'sim_epoch_check.c', 'sim_group_check.c', 'sim_group_member.c',
    'sim_group_offsets.c', 'sim_group_wire.c', 'sim_heal_check.c', 'sim_history.c', 'sim_logs.c', 'sim_metadata_check.c',
    'sim_peer_check.c', 'sim_producer.c', 'sim_raft_check.c', 'sim_recovery_check.c', 'sim_replica_check.c', 'sim_return_check.c',
    'sim_start_check.c', 'recovery/sim_trash.c', 'recovery/sim_trash_check.c', 'recovery/sim_trash_load.c',
    'txn/sim_txn_check.c', 'txn/sim_txn_history.c', 'txn/sim_txn_producer.c', 'txn/sim_txn_read_check.c', 'txn/sim_txn_wire.c',
    'groups/sim_share_check.c', 'sim_voters_check.c', 'sim_wire_check.c', 'groups/sim_owner_check.c', 'sim_ledger.c', 'mirror/sim_mirror_check.c',
    'tier/sim_tier_check.c'),
  include_directories: root_inc, dependencies: [sim_dep, kw_dep, kc_dep, tier_dep], override_options: often_run)
sim_clients_dep = declare_dependency(link_with: sim_clients_lib, include_directories: root_inc,
  dependencies: [sim_dep, kw_dep, kc_dep, tier_dep])

# Whole brokers in it.
sim_cluster_lib = static_library('sim_cluster', files('sim_cluster.c', 'sim_cluster_ask.c', 'sim_cluster_watch.c', 'sim_faults.c', 'sim_faults_disk.c', 'sim_faults_net.c',
    'sim_faults_late.c', 'sim_faults_race.c', 'sim_faults_stop.c', 'sim_group_log.c', 'sim_group_outsider.c', 'sim_group_run.c', 'sim_group_watch.c', 'sim_impostor.c', 'sim_kafkajs.c', 'sim_keyed.c', 'sim_life.c', 'sim_membership.c', 'sim_mover.c', 'sim_probe.c', 'sim_remade.c', 'sim_upgrade.c',
    'recovery/sim_corrupt.c', 'recovery/sim_loss.c', 'recovery/sim_repair_probe.c',
    'sim_cluster_history.c', 'sim_issued_check.c', 'recovery/sim_majority.c', 'recovery/sim_majority_load.c', 'sim_records.c', 'recovery/sim_survivor_check.c',
    'recovery/sim_unclean.c', 'recovery/sim_unclean_check.c',
    'groups/sim_mixed_classic.c', 'groups/sim_mixed_member.c', 'groups/sim_mixed_run.c',
    'groups/sim_streams_member.c', 'groups/sim_streams_run.c',
    'groups/sim_share_member.c', 'groups/sim_share_producer.c', 'groups/sim_share_run.c', 'groups/sim_share_session.c',
    'sim_logins.c', 'sim_report.c', 'sim_run.c', 'sim_security.c', 'sim_solo.c', 'txn/sim_txn_probe.c', 'txn/sim_txn_run.c', 'txn/sim_txn_watch.c',
    'disks/sim_full_disk.c', 'sim_cluster_deleted.c', 'sim_result.c',
    'mirror/sim_mirror_actor.c', 'mirror/sim_mirror_groups.c', 'mirror/sim_mirror_operator.c', 'mirror/sim_mirror_readers.c', 'mirror/sim_mirror_run.c',
    'mirror/sim_mirror_source.c', 'mirror/sim_mirror_watch.c', 'mirror/sim_mirror_writers.c', 'mirror/sim_reverse_load.c', 'mirror/sim_reverse_run.c',
    'mirror/sim_mirror_replicas.c', 'tier/sim_tier_group.c', 'tier/sim_tier_objects.c', 'tier/sim_tier_operator.c', 'tier/sim_tier_readers.c', 'tier/sim_tier_run.c',
    'tier/sim_tier_behind.c', 'tier/sim_tier_damage.c', 'tier/sim_tier_watch.c',
    'tier/sim_tier_brokers.c', 'tier/sim_tier_standby.c',
    'disks/sim_slow_disk.c', 'disks/sim_faults_files.c',
    'disks/sim_cluster_disks.c', 'disks/sim_dirs_check.c', 'disks/sim_dirs_mover.c', 'disks/sim_dirs_probe.c', 'disks/sim_dirs_trial.c', 'disks/sim_faults_mount.c',
    'disks/sim_removal_run.c', 'groups/sim_hint_run.c', 'network/sim_copy_run.c', 'network/sim_outage_load.c', 'network/sim_outage_run.c',
    'memory/sim_readers_run.c',
    'delay/sim_delay_run.c', 'outlier/sim_aging.c', 'outlier/sim_defaults_run.c', 'outlier/sim_outlier_run.c',
    'schemas/sim_schemas_run.c', 'sim_workloads.c'),
  include_directories: root_inc, dependencies: [sim_clients_dep, node_dep, jansson_dep], c_pch: '../sim/sim_cluster.h')
sim_cluster_dep = declare_dependency(link_with: sim_cluster_lib, include_directories: root_inc,
  dependencies: [sim_clients_dep, node_dep, jansson_dep])

sim_exe = executable('sim', 'main.c', dependencies: [sim_cluster_dep, api_dep])
test('reversals', sim_exe, args: ['--seeds', '30000000001..30000000020', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('delays', sim_exe, args: ['--seeds', '32000000001..32000000010', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('hints', sim_exe, args: ['--seeds', '36000000001..36000000010', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('outages', sim_exe, args: ['--seeds', '37000000001..37000000012', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('readers', sim_exe, args: ['--seeds', '38000000001..38000000012', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('outliers', sim_exe, args: ['--seeds', '33000000001..33000000012', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('defaults', sim_exe, args: ['--seeds', '35000000001..35000000012', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
test('schemas', sim_exe, args: ['--seeds', '31000000001..31000000010', '--jobs', '1', '--until-failure'], suite: ['sim', 'kept_seeds'], timeout: 600)
# Seeds that found something.
foreach seed : ['6992', '521', '600', '1061', '1079', '2398', '477039', '3000125', '3000353', '3000450', '3000681', '3000888', '4633', '4753', '5903', '6272', '16297', '16413', '16609', '11628', '12103', '7622', '70017', '53852', '56720', '74192', '75467', '85848', '19248', '39637', '48064', '70969', '101515', '103090', '48943', '774838', '20755', '50219', '50256', '60167', '60329', '60452', '4995', '6782', '20700', '22025', '27164', '27712', '39203', '46323', '54615',
  '6491', '9837', '11189', '31980', '44002', '55514', '59528', '61534', '71072', '71472', '353334', '926030', '870979', '2346', '8076', '8337', '666', '1947',
  '6072', '6310', '7598', '618', '6170', '1345', '1802', '78006', '3773', '3897', '566', '1448', '2043', '3648', '5300', '8025', '8249', '1914',
  '6317', '7352', '7929', '9044', '7300485', '25937530', '25938070', '25938193', '56000520', '56000675', '56001833', '56002422', '56002807', '56003165', '57000289',
  '63001364', '63001735', '63003178', '63003904', '63004353', '63004376', '63004673', '63005819', '63006674', '63007668', '81231413', '69000764', '408', '979513',
  '107090871', '107090884', '107091666', '107092047', '107092552', '107092582', '107092940', '107093058', '107095043', '107095802', '107099543', '108000366', '109000400',
  '121001256', '121002054', '121003111', '122002820', '40000001481', '7201936', '500000932', '500002385', '500002528',
  '500005477', '700003356', '700015094', '700013555', '700014171', '800001989', '800002661', '800003733', '800003847', '810000278', '810000873',
  '810001475', '810004312', '810005190', '810005230', '810015506', '810016974', '820001996', '830003451', '830004751', '840005715',
  '904703324', '913001263', '913001321', '913001991', '913003044', '913003905', '913005502', '913007148', '913009839', '913014178',
  '913020758', '913021365', '913026132', '913028753', '913031103', '913037960']
  test('seed_' + seed, sim_exe, args: ['--seeds', seed + '..' + seed], suite: ['sim', 'kept_seeds'])
endforeach
# Seeds in which freed memory reached a client: they kept every promise, but differed from run to run.
foreach seed : ['54437', '67141', '67574']
  test('seed_' + seed, sim_exe, args: ['--seeds', seed + '..' + seed, '--replay-every', '1'],
    suite: ['sim', 'kept_seeds'])
endforeach
