// Tests every rule of docs/alerts.yml with promtool: on a healthy cluster no alert fires, and each fault fires exactly
// its alerts.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { run, which } from '../../../scripts/kafka/process.ts'
import { missingTool } from '../../missing-tools.ts'
import type { Suite } from '../frame/suite.ts'

/** The values of each series in promtool's notation, one for each minute. */
type Series = Record<string, string>

interface Scene {
  readonly name: string
  readonly fires: readonly string[]
  /** Replaces series of the first node of a healthy cluster. */
  readonly first?: Series
  /** Replaces series of all nodes. */
  readonly all?: Series
  readonly job?: string
  /** If true, the same Prometheus also watches a healthy cluster. */
  readonly hasNeighbour?: boolean
}

const RULES = resolve('docs/alerts.yml')
const MINUTES = 30
const DAY_SECONDS = 86_400
const always = (value: number): string => `${value}x${MINUTES}`
const perSecond = (rate: number): string => `0+${60 * rate}x${MINUTES}`

const CONTROLLERS = 'kafka_controller_kafkacontroller_activecontrollercount'
const FENCED = 'kafka_controller_kafkacontroller_fencedbrokercount'
const OFFLINE = 'kafka_controller_kafkacontroller_offlinepartitionscount'
const UNDER_MIN_ISR = 'kafka_server_replicamanager_underminisrpartitioncount'
const UNDER_REPLICATED = 'kafka_server_replicamanager_underreplicatedpartitions'
const FAILED_LOGS = 'kafka_server_replicamanager_offlinereplicacount'
const LATE_TRANSACTIONS = 'kafka_server_replicamanager_partitionswithlatetransactionscount'
const IDLE = 'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent'
const FAILED_LOGINS = 'kafka_server_socket_server_metrics_failed_authentication_total'
const FAILED_HTTP_LOGINS = 'moldau_http_logins_total{result="failed"}'
const STALLED = 'moldau_group_trouble{consumergroup="g",trouble="stalled"}'
const DELETED_UNREAD = 'moldau_group_trouble{consumergroup="g",trouble="deleted-unread"}'
const EXCUSED = 'moldau_group_alerts_disabled{consumergroup="mail"}'
const LAG = 'moldau_group_lag_seconds{consumergroup="billing",topic="orders"}'
const DEAD_LETTER_FAILURES = 'moldau_share_dead_letter_failures_total{consumergroup="mail",topic="jobs"}'
const EXHAUSTED = 'moldau_share_events_total{consumergroup="mail",topic="jobs",event="exhausted"}'
const QUEUE = 'consumergroup="mail",topic="jobs"'
const QUEUE_LAG = `moldau_group_lag_seconds{${QUEUE}}`
const LAST_DISCARD = `moldau_share_last_discard_timestamp_seconds{${QUEUE}}`
const stall = (reason: string): string => `moldau_share_stalled_seconds{${QUEUE},reason="${reason}"}`
const jobs = (state: string): string => `moldau_share_records{${QUEUE},state="${state}"}`
const EXPIRY = 'moldau_certificate_expiry_timestamp_seconds{listener="SSL"}'
const CHANGE_REFUSED = 'moldau_security_change_refused{listener="SSL"}'
const UNCLEAN = 'kafka_controller_controllerstats_uncleanleaderelections_total'
const SCRUBBED = 'moldau_scrub_last_round_timestamp_seconds'
const DEGRADED = 'moldau_degraded_broker{broker="2",cause="disk-hangs"}'
const PROBE = 'moldau_disk_probe_seconds{directory="/data"}'
const UNANSWERED = 'moldau_link_unanswered_seconds{peer="2"}'
const FAILING_UPLOADS = 'moldau_upload_failing_partitions'
const DISK_LASTS = 'moldau_store_disk_full_seconds'
const MIRROR_STOPPED = 'moldau_mirror_partitions{mirror="old",state="stopped"}'
const MIRROR_LAG = 'moldau_mirror_lag_seconds{mirror="old",topic="orders"}'
const MIRROR_FAILING = 'moldau_mirror_round_failing{mirror="old",of="groups"}'
const MIRROR_OBSTACLES = 'moldau_mirror_obstacles{mirror="old"}'

/** The values are near the thresholds of the rules, on the healthy side. */
const HEALTHY: Series = {
  up: always(1),
  moldau_heap_used_bytes: always(30e6),
  moldau_disk_free_bytes: always(201),
  moldau_disk_reserve_bytes: always(100),
  moldau_connections_refused_total: always(4),
  moldau_share_sessions_refused_total: always(4),
  moldau_store_up: always(1),
  moldau_oldest_pending_sync_seconds: always(9),
  [PROBE]: always(0.09),
  [UNANSWERED]: always(29),
  [UNCLEAN]: always(3),
  [SCRUBBED]: always(0),
  moldau_damaged_ranges: always(0),
  moldau_damage_found_total: always(0),
  moldau_backup_age_seconds: always(179),
  moldau_backup_interval_seconds: always(60),
  [FAILING_UPLOADS]: always(0),
  [DISK_LASTS]: always(60),
  'moldau_http_logins_total{result="succeeded"}': perSecond(5),
  'moldau_share_events_total{consumergroup="mail",topic="jobs",event="accepted"}': perSecond(5),
  'moldau_mirror_partitions{mirror="old",state="copying"}': always(3),
  [MIRROR_STOPPED]: always(0),
  [MIRROR_LAG]: always(299),
  [MIRROR_FAILING]: always(0),
  [MIRROR_OBSTACLES]: always(0),
  [CONTROLLERS]: always(0),
  [FENCED]: always(0),
  [OFFLINE]: always(0),
  [UNDER_MIN_ISR]: always(0),
  [UNDER_REPLICATED]: always(0),
  [FAILED_LOGS]: always(0),
  [LATE_TRANSACTIONS]: always(0),
  [IDLE]: always(0.11),
  [FAILED_LOGINS]: perSecond(0.9),
  [FAILED_HTTP_LOGINS]: perSecond(0.9),
  [LAG]: always(599),
  [DEAD_LETTER_FAILURES]: always(4),
  [EXHAUSTED]: always(4),
  [LAST_DISCARD]: always(0),
  [stall('locks')]: always(299),
  [stall('state')]: always(59),
  [CHANGE_REFUSED]: always(0),
  [EXPIRY]: always(31 * DAY_SECONDS)
}

const gone = (values: string): Series => Object.fromEntries(Object.keys(HEALTHY).map(name => [name, values]))
const REMOVED: Series = { ...gone('_'), moldau_heap_used_bytes: '1 1 1 stale', up: '1 1 1 stale' }
const DEAD: Series = { ...REMOVED, up: `1 1 1 ${always(0)}` }
const ALL_DOWN = ['MoldauAllNodesDown', 'MoldauNodeDown']
const lastMinutes = (count: number, before: number, value: number): string =>
  `${before}x${MINUTES - count} ${value}x${count}`

const SCENES: readonly Scene[] = [
  { name: 'a healthy cluster', fires: [] },
  { name: 'two healthy clusters', hasNeighbour: true, fires: [] },
  {
    name: 'the restart of a node',
    first: { up: lastMinutes(3, 1, 0), [FENCED]: lastMinutes(3, 0, 1), [UNDER_REPLICATED]: lastMinutes(3, 0, 9) },
    fires: []
  },
  { name: 'a dead node', first: DEAD, fires: ['MoldauNodeDown'] },
  { name: 'a dead node of a job with another name', first: DEAD, job: 'kafka', fires: ['MoldauNodeDown'] },
  { name: 'every node dead', all: DEAD, fires: ALL_DOWN },
  { name: 'every node dead beside a healthy cluster', all: DEAD, hasNeighbour: true, fires: ALL_DOWN },
  { name: 'no node has ever answered', all: { ...gone('_'), up: always(0) }, hasNeighbour: true, fires: ALL_DOWN },
  { name: 'every target removed', all: REMOVED, hasNeighbour: true, fires: ['MoldauAllNodesDown'] },
  { name: 'no target', all: gone('_'), fires: ['MoldauAllNodesDown'] },
  { name: 'a fenced broker', first: { [FENCED]: always(1) }, fires: ['MoldauBrokersFenced'] },
  { name: 'no controller', all: { [CONTROLLERS]: always(0) }, hasNeighbour: true, fires: ['MoldauNoController'] },
  { name: 'two controllers', first: { [CONTROLLERS]: always(1) }, fires: ['MoldauNoController'] },
  { name: 'no leader', first: { [OFFLINE]: always(1) }, fires: ['MoldauPartitionsWithoutLeader'] },
  { name: 'too few in-sync replicas', first: { [UNDER_MIN_ISR]: always(1) }, fires: ['MoldauWritesRefused'] },
  { name: 'a replica out of sync', first: { [UNDER_REPLICATED]: always(1) }, fires: ['MoldauUnderReplicated'] },
  { name: 'a failed log', first: { [FAILED_LOGS]: always(1) }, fires: ['MoldauLogFailed'] },
  { name: 'a nearly full disk', first: { moldau_disk_free_bytes: always(199) }, fires: ['MoldauDiskLow'] },
  {
    name: 'a store that is down',
    first: {
      moldau_store_up: always(0),
      [FAILING_UPLOADS]: always(3),
      moldau_backup_age_seconds: perSecond(1),
      [DISK_LASTS]: always(DAY_SECONDS)
    },
    fires: ['MoldauStoreDown']
  },
  {
    name: 'a store that is down, and a small disk',
    first: { moldau_store_up: always(0) },
    fires: ['MoldauDiskFillsWithoutUploads', 'MoldauStoreDown']
  },
  {
    name: 'failing uploads',
    first: { [FAILING_UPLOADS]: always(1) },
    fires: ['MoldauDiskFillsWithoutUploads', 'MoldauUploadsFail']
  },
  { name: 'a late backup', first: { moldau_backup_age_seconds: always(181) }, fires: ['MoldauBackupLate'] },
  { name: 'a stopped mirror', first: { [MIRROR_STOPPED]: always(1) }, fires: ['MoldauMirrorStopped'] },
  { name: 'a mirror behind', first: { [MIRROR_LAG]: always(301) }, fires: ['MoldauMirrorBehind'] },
  { name: 'a mirror without offsets', first: { [MIRROR_FAILING]: always(1) }, fires: ['MoldauMirrorIncomplete'] },
  { name: 'a mirror with an obstacle', first: { [MIRROR_OBSTACLES]: always(1) }, fires: ['MoldauMirrorIncomplete'] },
  { name: 'a busy node', first: { [IDLE]: always(0.09) }, fires: ['MoldauBusy'] },
  {
    name: 'refused connections',
    first: { moldau_connections_refused_total: perSecond(0.1) },
    fires: ['MoldauConnectionsRefused']
  },
  { name: 'a group behind', first: { [LAG]: always(601) }, fires: ['MoldauGroupBehind'] },
  { name: 'a stuck group', first: { [STALLED]: always(1) }, fires: ['MoldauGroupStuck'] },
  { name: 'an overtaken group', first: { [DELETED_UNREAD]: always(1) }, fires: ['MoldauGroupLostRecords'] },
  {
    name: 'dead letters that cannot be written',
    first: { [DEAD_LETTER_FAILURES]: perSecond(0.1) },
    fires: ['MoldauDeadLettersNotWritten']
  },
  { name: 'a job that failed', first: { [EXHAUSTED]: lastMinutes(5, 4, 5) }, fires: ['MoldauQueueRecordsFail'] },
  {
    name: 'a discard before the first scrape',
    first: { [LAST_DISCARD]: `_x${MINUTES} ${MINUTES * 60 - 1}` },
    fires: ['MoldauQueueDiscardsJobs']
  },
  {
    name: 'a discard in an unloaded queue',
    first: { [LAST_DISCARD]: '0 50 stale' },
    fires: ['MoldauQueueDiscardsJobs']
  },
  {
    name: 'deleted jobs of a queue without workers',
    first: {
      'moldau_share_start_offset{consumergroup="mail",topic="jobs",partition="0"}': always(3),
      'kafka_topic_partition_oldest_offset{topic="jobs",partition="0"}': always(4)
    },
    fires: ['MoldauQueueLostJobs']
  },
  {
    name: 'dead letters that wait',
    first: { 'moldau_share_dead_letters{consumergroup="mail",topic="dlq.mail",partition="0"}': always(2) },
    fires: ['MoldauDeadLettersWaiting']
  },
  { name: 'a queue without free locks', first: { [stall('locks')]: always(301) }, fires: ['MoldauQueueStalled'] },
  { name: 'a queue without memory', first: { [stall('memory')]: always(61) }, fires: ['MoldauQueueStalled'] },
  {
    name: 'a short pause of a queue',
    first: { [stall('paused')]: always(3599), [QUEUE_LAG]: always(3599) },
    fires: []
  },
  { name: 'a long pause of a queue', first: { [stall('paused')]: always(3601) }, fires: ['MoldauQueuePaused'] },
  {
    name: 'an excused queue that lags and fails',
    first: { [QUEUE_LAG]: always(601), [EXHAUSTED]: perSecond(1), [EXCUSED]: always(1) },
    fires: []
  },
  {
    name: 'lag beside an excused group',
    first: { [LAG]: always(601), [EXCUSED]: always(1) },
    fires: ['MoldauGroupBehind']
  },
  {
    name: 'a delayed job in a busy queue',
    first: { [QUEUE_LAG]: always(601), [jobs('delayed')]: always(1), [jobs('waiting')]: always(100) },
    fires: []
  },
  {
    name: 'a delayed job in an overloaded queue',
    first: { [QUEUE_LAG]: always(601), [jobs('delayed')]: always(1), [jobs('waiting')]: always(10_000) },
    fires: ['MoldauGroupBehind']
  },
  {
    name: 'refused share sessions',
    first: { moldau_share_sessions_refused_total: perSecond(0.1) },
    fires: ['MoldauShareSessionsRefused']
  },
  { name: 'a hanging transaction', first: { [LATE_TRANSACTIONS]: always(1) }, fires: ['MoldauHangingTransaction'] },
  {
    name: 'a certificate near its end',
    first: { [EXPIRY]: always(29 * DAY_SECONDS) },
    fires: ['MoldauCertificateExpires']
  },
  { name: 'an unclean election', first: { [UNCLEAN]: `0x${MINUTES - 5} 1x4` }, fires: ['MoldauUncleanElection'] },
  { name: 'missing voters', all: { moldau_quorum_missing_voters: always(2) }, fires: ['MoldauVotersMissing'] },
  { name: 'a lowered minimum', all: { moldau_lowered_min_isr_topics: always(1) }, fires: ['MoldauMinIsrLowered'] },
  { name: 'truncated records', first: { moldau_set_aside_directories: always(1) }, fires: ['MoldauRecordsSetAside'] },
  { name: 'damage without a good copy', first: { moldau_damaged_ranges: always(1) }, fires: ['MoldauDamagedRecords'] },
  {
    name: 'repaired damage',
    first: { moldau_damage_found_total: `0x${MINUTES - 5} 1x4` },
    fires: ['MoldauDamageFound']
  },
  { name: 'a slow scrub', first: { [SCRUBBED]: always(-31 * DAY_SECONDS) }, fires: ['MoldauScrubSlow'] },
  { name: 'a degraded broker', all: { [DEGRADED]: always(1) }, fires: ['MoldauBrokerDegraded'] },
  { name: 'a disk that hangs', first: { moldau_oldest_pending_sync_seconds: always(11) }, fires: ['MoldauDiskHangs'] },
  { name: 'a slow disk', first: { [PROBE]: always(0.2) }, fires: ['MoldauSyncsSlow'] },
  { name: 'a wrong clock', first: { moldau_clock_offset_seconds: always(-3) }, fires: ['MoldauClockWrong'] },
  { name: 'clocks that disagree', first: { moldau_clock_doubt_seconds: always(3) }, fires: ['MoldauClockWrong'] },
  { name: 'a cut link', first: { [UNANSWERED]: always(31) }, fires: ['MoldauLinkDown'] },
  { name: 'a refused certificate', first: { [CHANGE_REFUSED]: always(1) }, fires: ['MoldauSecurityChangeRefused'] },
  { name: 'a certificate that arrives before its key', first: { [CHANGE_REFUSED]: lastMinutes(1, 0, 1) }, fires: [] },
  { name: 'failing logins', first: { [FAILED_LOGINS]: perSecond(1.1) }, fires: ['MoldauLoginsFail'] },
  { name: 'failing HTTP logins', first: { [FAILED_HTTP_LOGINS]: perSecond(1.1) }, fires: ['MoldauLoginsFail'] }
]

export const alerts: Suite = {
  name: 'alerts',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return
    if (which('promtool') === undefined) return checks.skip('all', missingTool('promtool'))
    await checks.check('every rule fires in some scene', async () => {
      const names = [...readFileSync(RULES, 'utf8').matchAll(/- alert: (\w+)/g)].map(match => match[1])
      assert.deepEqual(new Set(SCENES.flatMap(each => each.fires)), new Set(names))
    })
    const file = join(scratch, 'scene.yml')
    for (const scene of SCENES) {
      await checks.check(`${scene.name}: ${scene.fires.join(', ') || 'no alert'}`, async () => {
        writeFileSync(file, JSON.stringify({ rule_files: [RULES], evaluation_interval: '1m', tests: [testOf(scene)] }))
        const { code, stdout, stderr } = await run('promtool', ['test', 'rules', file])
        assert.equal(code, 0, stdout + stderr)
      })
    }
  }
}

function testOf(scene: Scene): object {
  const neighbour = scene.hasNeighbour === true ? seriesOf({ name: 'neighbour', fires: [] }, 'other') : []
  const firing = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${MINUTES}m`,
    exp_samples: scene.fires.map(name => ({ labels: `{alertname="${name}"}`, value: 1 }))
  }
  return { interval: '1m', input_series: [...seriesOf(scene, 'shop'), ...neighbour], promql_expr_test: [firing] }
}

/** The series of three nodes. The third is the active controller. */
function seriesOf({ first, all, job = 'moldau' }: Scene, namespace: string): object[] {
  return [first, {}, { [CONTROLLERS]: always(1) }].flatMap((own, index) => {
    const target = `job="${job}",namespace="${namespace}",instance="${namespace}-${index}"`
    return Object.entries({ ...HEALTHY, ...own, ...all }).map(([name, values]) => ({
      series: name.includes('{') ? name.replace('{', `{${target},`) : `${name}{${target}}`,
      values
    }))
  })
}
