// The four sets of checks, and the test files of each. parts.ts has the suites and the other programs.
//   short     `npm test`            the core and the three main jobs: kafkajs, a cluster of three nodes, and replay
//   ci        `.ci/run`             also both compatibility promises, generated applications, and each optional feature
//   full      `.ci/run --full`      the long forms, variants of optional features, most suites, fresh seeds and known bugs
//   release   `.ci/run --release`   everything, with all variants, platforms and planted bugs
// A check belongs to a set by how many users its bug would harm, and how much. If a set takes too long, move variants of
// optional features to the next one.

const SET_NAMES = ['short', 'ci', 'full', 'release'] as const
export type SetName = (typeof SET_NAMES)[number]

export const isSetName = (name: string): name is SetName => SET_NAMES.includes(name as SetName)

/** The first set in which a test file runs. An entry is the beginning of a path in test/, and the longest one that
 *  matches decides. A file without an entry is in the short set. Only the short set runs short forms. */
export const FILES: Readonly<Record<SetName, readonly string[]>> = {
  short: [
    'broker/features/backup/rules',
    'broker/features/kafkajs/rules',
    'broker/features/mirror/step',
    'broker/features/rollback/',
    'broker/features/shares/window',
    'broker/permissions/rules',
    'clients/commands/arguments',
    'clients/commands/ranges',
    'clients/commands/replay',
    'clients/launch/dev',
    'clients/launch/free-ports',
    'clients/launch/in-process',
    'clients/launch/process-control',
    'clients/queue/example',
    'cluster/cluster',
    'cluster/in-process',
    'cluster/link-proxy',
    'cluster/soak-check',
    'process/kill',
    'scripts/bench',
    'scripts/ledger',
    'simulate/checkers/',
    'simulate/injector',
    'simulate/log-lines',
    'simulate/progress',
    'simulate/run'
  ],
  ci: [
    'broker/audit/cluster',
    'broker/audit/http',
    'broker/audit/requests',
    'broker/audit/tools',
    'broker/config/effects-compaction',
    'broker/config/effects-connections',
    'broker/config/effects-topics',
    'broker/controller/controller',
    'broker/controller/forwarding',
    'broker/directories/',
    'broker/features/',
    'broker/handlers/fetch-min-bytes',
    'broker/http/',
    'broker/net/connection.',
    'broker/net/memory/slow-clients',
    'broker/net/requests',
    'broker/net/tls',
    'broker/partitions/throttles',
    'broker/permissions/',
    'broker/quorum/changing-voters',
    'broker/quorum/cluster-ids',
    'broker/quorum/quorum.',
    'broker/quotas/',
    'broker/security/',
    'broker/startup/secured-directory',
    'broker/together/',
    'clients/admin/',
    'clients/cli',
    'clients/commands/',
    'clients/console/access-changes',
    'clients/console/api',
    'clients/console/browser',
    'clients/console/limits',
    'clients/console/permissions',
    'clients/console/previews.',
    'clients/console/records',
    'clients/console/retention',
    'clients/console/subjects',
    'clients/console/views.',
    'clients/kafka-scripts',
    'clients/kafkajs/equivalence',
    'clients/kafkajs/pipelining',
    'clients/kafkajs/replay/complete-or-error',
    'clients/launch/',
    'clients/outages/',
    'clients/queue/',
    'clients/records/plain-filters',
    'clients/records/searches',
    'clients/remote/logins',
    'clients/schemas/',
    'clients/test-kit',
    'cluster/',
    'fuzz/',
    'lint/',
    'process/',
    'protocol/codec',
    'protocol/schema-formats/',
    'releases/',
    'replication/controller/partitions',
    'runner/',
    'scripts/',
    'simulate/',
    'storage/catalog/crash',
    'storage/catalog/damage',
    'storage/catalog/few-syncs',
    'storage/catalog/side-files',
    'storage/cleaner/clean-log',
    'storage/journal/crash',
    'storage/journal/replay',
    'storage/journal/reuse',
    'storage/remote/remote-log-changes'
  ],
  full: [
    'broker/directories/failed-start',
    'broker/features/backup/history',
    'broker/features/tiering/reads/wide-replay',
    'broker/features/undelete/mistakes',
    'broker/features/undelete/store',
    'clients/commands/import',
    'clients/console/accessibility',
    'clients/console/dialogs',
    'clients/console/drain',
    'clients/console/names',
    'clients/console/previews-browser',
    'clients/console/queue-browser',
    'clients/console/queue-permissions',
    'clients/console/records-browser',
    'clients/console/security-browser',
    'clients/console/sizes',
    'clients/console/subjects-browser',
    'clients/console/topics-browser',
    'clients/console/views-browser',
    'clients/mirror/commands',
    'clients/mirror/console',
    'clients/outages/one-broker',
    'clients/outages/store',
    'clients/schemas/commands',
    'clients/schemas/replay',
    'cluster/runbooks/',
    'cluster/undelete',
    'scripts/package',
    'simulate/stories/application',
    'simulate/stories/recovery-stories',
    'simulate/stories/replace-stories',
    'simulate/stories/undelete-stories'
  ],
  release: [
    'broker/directories/moves',
    'clients/console/cluster',
    'clients/outages/nodes',
    'clients/outages/page',
    'cluster/roles',
    'cluster/runbooks/clusters',
    'cluster/runbooks/nodes',
    'cluster/runbooks/quorum',
    'cluster/schemas',
    'cluster/undo-runbooks',
    'process/memory',
    'process/small-heap',
    'scripts/failover',
    'scripts/soak',
    'simulate/plants/backup',
    'simulate/plants/changes',
    'simulate/plants/committed-views',
    'simulate/plants/kafkajs',
    'simulate/plants/mirror',
    'simulate/plants/tiering',
    'simulate/slow-clients',
    'simulate/stories/half-broken',
    'simulate/stories/late-requests-planted',
    'storage/on-windows'
  ]
}

/** `name` is the path of a test file from the root of the project. */
export function firstSetOf(name: string): SetName {
  const matches = (path: string): boolean => name.startsWith(`test/${path}`)
  const entries = SET_NAMES.flatMap(set => FILES[set].filter(matches).map(path => ({ set, path })))
  return entries.sort((a, b) => b.path.length - a.path.length)[0]?.set ?? 'short'
}

/** Whether `npm test -- --set` runs the file. `.ci/run` runs the sets short and ci, so these have no file in common. */
export function isInSet(name: string, set: SetName): boolean {
  const first = firstSetOf(name)
  return set === 'ci' ? first === 'ci' : SET_NAMES.indexOf(first) <= SET_NAMES.indexOf(set)
}
