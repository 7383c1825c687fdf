meta_core_lib = static_library('meta_core',
  files('address.c', 'admin.c', 'alter.c', 'apply.c', 'change.c', 'configs.c', 'controller.c', 'copy.c', 'deleted.c', 'deletion.c',
    'delta.c', 'elect.c', 'elect_leaders.c', 'elect_unclean.c', 'extension.c', 'features.c', 'heartbeat.c', 'image.c', 'last_leader.c', 'links.c',
    'lookup.c', 'placement.c', 'policy.c', 'query.c', 'reassign.c', 'reassign_admin.c', 'records.c', 'recover.c', 'register.c', 'repeat.c',
    'retention_pause.c', 'session.c', 'snapshot.c', 'survey.c', 'tick.c', 'topic_config.c', 'topic_value.c', 'topics.c', 'topics_change.c', 'trash.c',
    'trash_admin.c', 'unregister.c', 'update_features.c', 'access/acl.c', 'access/acl_admin.c', 'access/acl_decide.c',
    'access/acl_store.c', 'access/quota.c', 'access/quota_admin.c', 'access/scram.c', 'access/scram_admin.c',
    'config/client_metrics.c', 'config/config_keys.c', 'config/config_rules.c', 'config/dynamic_config.c', 'config/settings.c',
    'config/store_configs.c', 'disks/directory.c', 'disks/directory_admin.c', 'disks/directory_spread.c',
    'disks/directory_state.c', 'disks/register_directories.c', 'disks/slow_disk.c'),
  # With this folder on the include path, features.h would hide the C library's <features.h>.
  implicit_include_directories: false, c_pch: '../metadata/controller.h',
  include_directories: root_inc, dependencies: [kw_dep, kc_dep, ks_dep])
meta_core_dep = declare_dependency(link_with: meta_core_lib, include_directories: root_inc,
  dependencies: [kw_dep, kc_dep, ks_dep])

# The optional features, and their list.
meta_lib = static_library('meta',
  files('extensions.c', 'backup/backup.c', 'backup/backup_admin.c', 'backup/restore.c', 'backup/restore_admin.c',
    'backup/restore_apply.c', 'backup/restore_configs.c', 'backup/restore_settings.c', 'backup/restore_topics.c',
    'backup/scrub.c', 'backup/scrub_records.c', 'bucket/folder.c', 'mirror/mirror.c', 'mirror/mirror_admin.c',
    'mirror/mirror_alter.c', 'mirror/mirror_apply.c', 'mirror/mirror_groups.c', 'mirror/mirror_halts.c', 'mirror/mirror_records.c',
    'mirror/mirror_reverse.c', 'mirror/mirror_topics.c', 'mirror/mirror_update.c', 'mirror/tiering.c', 'registry/schema_ids.c',
    'tier/tier.c', 'tier/tier_admin.c', 'tier/tier_configs.c'),
  implicit_include_directories: false, dependencies: meta_core_dep, c_pch: '../metadata/controller.h',
  override_options: rarely_run)
meta_dep = declare_dependency(link_with: meta_lib, dependencies: meta_core_dep)
