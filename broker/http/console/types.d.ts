// The parts of the HTTP API that the page uses, for JSDoc annotations. Not embedded.

/** The description of an element. */
interface Drawn { tag: string; attributes: Record<string, string>; handlers: Record<string, (event: never) => void>; children: (Drawn | string)[] }
type Child = Drawn | string | number | false | null | undefined | Child[];
type View = () => Child;
/** A page starts its polling, which ends with the signal, and returns its view. */
type Page = (signal: AbortSignal, params: URLSearchParams) => View;
type Tone = "good" | "warn" | "bad" | "info" | "plain";

interface Resource<T> { data?: T; error?: Error; /** When a poll got the data. */ at?: number }

interface Column<T> {
  title: string;
  /** For sorting and filtering, and what is shown unless there is a cell. */
  value: (row: T) => string | number | null | undefined;
  cell?: (row: T) => Child;
  numeric?: boolean;
}

interface Peer { node_id: number; url: string }
interface ServingNode { node_id: number; mechanisms: string | null; changes: boolean; peers: Peer[]; oidc?: Oidc | null }
interface Oidc {
  issuer: string; client_id: string; scope: string; user_claim: string;
  token?: "access_token" | "id_token"; confidential?: boolean; parameters?: string | null; fallback_claim?: string | null; roles_claim?: string | null;
}
interface Claims { exp: number; iat?: number; [name: string]: unknown }
/** With single sign-on, renew brings the authorization up to date. It never fails. */
interface Login { name: string; authorization: string; mechanism: string; basicName?: string; principals?: string[]; renew?: () => Promise<void> }

interface NodeBase {
  node_id: number; state: string; condition?: string; role: string; voter: boolean; cordoned: boolean; host: string | null; port: number;
  leading: number; in_sync: number; assigned: number; controller_only: boolean; rack: string | null; directories: LogDir[];
}
interface DownNode extends NodeBase { up: false; responded: false; error: string; seen_age_ms?: number }
/** Only its peers know that it runs. It is a controller without a client listener, or `error` says why it has not responded. */
interface IndirectNode extends NodeBase { up: true; responded: false; error?: string; seen_age_ms?: number }
interface UpNode extends NodeBase {
  up: true; responded: true; version: string; uptime_ms: number; disk_bytes: number;
  term: number; leader_id: number; last_index: number; commit_index: number; applied_index: number;
  counters: Record<string, number>; storage: { free_bytes: number | null };
  threads: { pool: string; count: number; busy_ms: number; busiest_percent: number }[];
  histograms: { produce: number[]; sync: number[] };
  view: { leaders: number; leaderless: number; peers: { node_id: number; connected: boolean }[] };
}
type ClusterNode = UpNode | IndirectNode | DownNode;

interface Listener { name: string; host: string; port: number; certificate_left_ms: number | null }
interface LogDir {
  path: string | null; state: string; condition?: string; reason: string | null; cordoned: boolean; metadata: boolean; replicas: number; leaders: number;
  log_bytes: number | null; total_bytes: number | null; free_bytes: number | null;
}
interface Replica {
  topic: string; partition: number; leader: boolean; preferred: boolean; condition?: string;
  size_bytes: number | null; log_dir: string | null;
}
interface Broker { listeners: Listener[]; replicas: Replica[] }

type ConfigKind = "topic" | "broker" | "group";
interface DescribedConfig extends Config {
  read_only: boolean; sensitive: boolean; type: string; documentation: string | null; synonyms: Config[];
}

interface User { name: string; credentials: { mechanism: string; iterations: number }[] }
interface Acl {
  warning?: string;
  permission: string; principal: string; operation: string; resource_type: string; pattern_type: string; resource_name: string; host: string;
}
interface QuotaLimits {
  producer_byte_rate: number | null; consumer_byte_rate: number | null; request_percentage: number | null;
  controller_mutation_rate: number | null; connection_creation_rate?: number | null;
}
interface Quota extends QuotaLimits { user: string | null; client_id: string | null; ip?: string | null }

/** An admin command, as in query/change.h. An undefined option is left out. */
interface Change {
  command: string; operands: string[]; options?: Record<string, string | string[] | true | undefined>; password?: string;
  expect?: { exists: boolean } | { fingerprint: string; offsets: (number | null)[] };
}
/** The body of a change that has failed. With `partial`, which is the command's report, a part of it was made. */
interface Failure { error: string; warnings?: string[]; partial?: object; errors?: string[] }
interface DeletionPlan { partitions: number; size_bytes: number | null; groups: string[]; also_lost: string | null }
interface PlannedOffset { topic: string; partition: number; from: number | null; to: number | null; log_start: number; log_end: number; status: string }
interface ResetPlan { partitions: PlannedOffset[]; in_use: boolean; new_group: boolean; fingerprint: string }

interface Failover {
  node_id: number; wall_ms: number; age_ms: number; stopped?: boolean; silent?: boolean;
  detected_ms?: number | null; controller_ms?: number | null; controller_id?: number | null;
  leaders_moved_ms?: number | null; returned_ms?: number | null; in_sync_ms?: number | null;
  leaders_moved: number; new_leaders: { node_id: number; count: number }[];
  start_known?: boolean; removed?: boolean; outage_ms?: number | null;
  /** Set by the page for pending_failovers: the node is down, but no controller has fenced it. */
  pending?: boolean;
}
interface ClusterEvent {
  kind: string; wall_ms: number; age_ms: number;
  node_id?: number; other_id?: number; term?: number; count?: number; reason?: string;
}
interface Overview {
  cluster_id: string | null; verdict: "healthy" | "degraded" | "unavailable"; controller_id: number;
  nodes: number; nodes_up: number; voters: number; voters_up: number; spare_voters: number; metadata_changes: boolean; metadata_outdated: boolean;
  partitions: { total: number; leaderless: number; under_replicated: number; under_min_isr: number };
  node_list: ClusterNode[]; problems: string[]; warnings: string[]; open_transactions?: PartitionTransaction[];
  events: ClusterEvent[]; failovers: Failover[]; pending_failovers?: Failover[]; bucket_bounds_us: number[]; bucket: Bucket | null;
}

interface TopicSummary {
  name: string; internal: boolean; partitions: number; replication_factor: number;
  under_replicated: number; leaderless: number; mirror: { name: string } | null;
}
interface TopicTraffic { name: string; size_bytes: number; remote_bytes?: number; produce_bytes: number; fetch_bytes: number }
interface Traffic { nodes: { node_id: number; uptime_ms: number; topics: TopicTraffic[] }[] }
interface Partition {
  partition: number; leader: number; leader_epoch: number; replicas: number[]; isr: number[]; offline: number[];
  adding: number[]; removing: number[]; condition?: string;
  min_isr: number | null; log_start: number | null; high_watermark: number | null;
  last_stable_offset: number | null; size_bytes: number | null;
  log_ends: { node_id: number; lag: number | null; condition?: string }[];
  tier: { local_start: number; remote_end: number | null; remote_bytes: number; upload_lag_bytes: number | null; error: string | null } | null;
}
interface Config { name: string; value: string | null; source: string }
interface Topic {
  partitions: Partition[]; configs: Config[] | null; mirror: { name: string } | null; size_bytes: number | null; remote_bytes: number | null;
}
interface TopicContents { name: string; offsets: number | null; cleanup_policy: string | null }

interface KeyValue { key?: string | null; key_base64?: string; value?: string | null; value_base64?: string }
interface Outcome { partition: number; offset: number; transaction: "committed" | "aborted" | "open" | null }
interface KafkaRecord extends KeyValue, Outcome {
  timestamp: number; headers: KeyValue[]; key_bytes: number; value_bytes: number; truncated: boolean; transactional: boolean;
  key_schema_id?: number; key_json?: string; key_decode_error?: string;
  value_schema_id?: number; value_json?: string; value_decode_error?: string;
}
interface Undecoded { count: number; error: string | null }
interface ReadError { partition: number; error: string; retriable: boolean }
interface SearchSlice {
  records: KafkaRecord[]; next: string | null; errors: ReadError[]; undecoded: Undecoded;
  searched_offsets: number; searched_bytes: number; remaining_offsets: number; partitions: number; partitions_not_started: number;
}
interface RecordPage {
  records: KafkaRecord[]; partitions_omitted: number; topic_id?: string | null; errors: ReadError[];
  partitions: { partition: number; log_start: number; log_end: number; begin: number; end: number }[];
}

interface SchemaVersion { subject: string; version: number; id: number; type: string; deleted: boolean }
interface Schema extends SchemaVersion { schema: string; parse_error: string | null; references: { name: string; subject: string; version: number }[] }
interface Subject { versions: SchemaVersion[]; compatibility: string; mode: string }

interface GroupTotals { total_lag: number; total_lag_known: boolean; total_waiting?: number; lag_ms?: number | null; stuck_partitions: number }
interface GroupSummary extends GroupTotals {
  group: string; type: string; state: string; coordinator_id: number; members: number;
  topics: { topic: string; lag: number | null; waiting?: number; lag_ms?: number | null; stuck_partitions: number }[];
  longest_stuck?: StuckPartition | null;
}
interface StuckPartition {
  topic: string; partition: number; unread_offset: number | null; stuck_ms: number | null;
  member_id: string | null; client_id: string | null; host: string | null; members: number;
}
interface Lag { groups: GroupSummary[]; complete: boolean; too_many?: boolean; unknown_ages?: number }
interface Member { member_id: string; instance_id: string | null; client_id: string; host: string }
interface StreamsMember extends Member { process_id: string; endpoint: string | null; active_tasks: string[]; standby_tasks: string[] }
interface GroupOffset {
  topic: string; partition: number; committed: number | null; log_end: number | null; lag: number | null;
  member_id: string | null; client_id: string | null; host: string | null; members: number; waiting?: number;
  lag_ms?: number | null; unread_offset: number | null; stuck?: boolean | null; stuck_ms: number | null;
}
interface Group extends GroupTotals {
  type: string; last_rebalance: { reason: string; time_ms: number } | null;
  state: string; coordinator_id: number; protocol: string; unknown_ages?: number;
  members: Member[]; partitions: GroupOffset[];
}

interface ClientRow {
  users: string[]; client_ids: string[]; addresses: string[]; software: string[]; topics: string[];
  connections: number; requests_per_s: number | null; produce_bytes_per_s: number; fetch_bytes_per_s: number; quota: string[] | null;
}
interface Clients { clients: ClientRow[]; total: number; warnings: string[] }

interface TransactionSummary { transactional_id: string; state: string; producer_id: number; coordinator_id: number }
interface OpenTransaction { transactional_id: string; age_ms: number; timeout_ms: number; topics?: string[] }
interface PartitionTransaction { topic: string; partition: number; first_offset: number; producer_id: number; age_ms: number; hanging: boolean }
interface Transaction extends TransactionSummary {
  producer_epoch: number; timeout_ms: number; start_time_ms: number | null;
  partitions: { topic: string; partition: number }[];
}

/** What a mirror and each of its topics have in common. */
interface Copy {
  name: string; state: string; progress_percent: number | null; lag_records: number | null; lag_ms: number | null;
  min_lag_records: number; not_copied_records?: number | null; halted_partitions: number; size_bytes: number; size_known: boolean;
}
interface MirrorSummary extends Copy {
  source: string; source_cluster_id: string; address_error: string | null; throttle_bytes: number; error: string | null;
}
interface MirroredTopic extends Copy {
  partitions: { partition: number; halt: { reason: string; message: string; remedy: string } | null }[];
}
interface Skipped { name: string; reason: string }
interface Mirror extends MirrorSummary {
  topics: MirroredTopic[]; skipped_topics: Skipped[]; skipped_groups: Skipped[]; deleted_topics: string[]; hidden_topics: number;
  offsets_wait_for: { name: string | null; reason: string } | null;
  copied_groups: number | null; waiting_for: { name: string | null; reason: string }[];
}

interface Bucket {
  name: string; state: "ok" | "failing" | "damaged" | "unknown"; scrub: { damaged_objects: number } | null; remote_bytes: number; upload_lag_bytes: number;
  last_backup: { age_ms: number } | null; backup_interval_ms: number;
}
interface Backup {
  id: string; state: string; scheduled: boolean; started_ms: number; topics: number; groups: number;
  data_bytes: number; uploaded_bytes: number; error: string | null; missing_partitions: number; damaged_objects: number;
}
interface BackupContents { missing: { topic: string; partition: number | null; reason: string }[] }
interface Restore {
  backup: string; phase: string; ended_ms: number | null; running: boolean; total_bytes: number; done_bytes: number; problems: { text: string; lasting: boolean }[];
  omissions: string[];
}
interface Backups {
  backups: Backup[]; restore: Restore | null;
  progress: { sequence: number; partitions: number; partitions_done: number; obstacle: string | null } | null;
}
