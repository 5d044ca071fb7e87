// The four sets of checks, and the test files of each. parts.ts has the suites and the other programs.
//   short     `npm test`            every part of the product in its short form, and the main job with real processes
//   ci        `.ci/run`             the short set, and what finds most for its cost
//   full      `.ci/run --full`      the long forms, the fast form of most suites, fresh seeds and planted bugs
//   release   `.ci/run --release`   everything, with all variants and platforms
// The runner prints the CPU time of each file and suite. If a set exceeds its budget, move its most expensive entries to
// the next set.

const SET_NAMES = ['short', 'ci', 'full', 'release'] as const
export type SetName = (typeof SET_NAMES)[number]

/** Seconds of CPU on a machine with two cores, including child processes. */
export const BUDGETS = { short: 240, ci: 1800, full: 6600 } as const

export const isSetName = (name: string): name is SetName => SET_NAMES.includes(name as SetName)

/** The first set in which a test file runs. An entry is the beginning of a path in test/, and the longest one that
 *  matches decides. A file without an entry is in the short set. Only the short set runs short forms. */
export const FILES: Readonly<Record<SetName, readonly string[]>> = {
  short: [
    'clients/commands/apply',
    'clients/commands/arguments',
    'clients/commands/deletion',
    'clients/commands/doctor',
    'clients/launch/free-ports',
    'clients/launch/in-process',
    'clients/launch/process-control',
    'cluster/cluster',
    'cluster/in-process',
    'cluster/link-proxy',
    'cluster/soak-check',
    'process/kill',
    'scripts/bench',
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
    'broker/features/backup/claims',
    'broker/features/backup/cluster',
    'broker/features/backup/commands',
    'broker/features/backup/lost-disks',
    'broker/features/backup/restored-logs',
    'broker/config/effects-compaction',
    'broker/config/effects-connections',
    'broker/config/effects-topics',
    'broker/controller/controller',
    'broker/controller/forwarding',
    'broker/directories/failed-start',
    'broker/directories/moves',
    'broker/handlers/fetch-min-bytes',
    'broker/http/https',
    'broker/features/kafkajs/groups',
    'broker/features/kafkajs/moldau-client',
    'broker/features/kafkajs/stale-producers',
    'broker/features/kafkajs/stop',
    'broker/features/kafkajs/writes',
    'broker/features/mirror/following',
    'broker/features/mirror/link',
    'broker/features/mirror/moves',
    'broker/features/mirror/records',
    'broker/features/mirror/sameness',
    'broker/features/mirror/verify',
    'broker/net/connection.',
    'broker/net/memory/slow-clients',
    'broker/net/requests',
    'broker/net/tls',
    'broker/partitions/throttles',
    'broker/quorum/changing-voters',
    'broker/quorum/cluster-ids',
    'broker/quorum/quorum.',
    'broker/permissions/acl-requests',
    'broker/permissions/every-api',
    'broker/permissions/nodes',
    'broker/features/schemas/checks/checks',
    'broker/features/schemas/registry/broker',
    'broker/features/schemas/registry/outages',
    'broker/security/certificates/chains',
    'broker/security/logins',
    'broker/security/replacement',
    'broker/features/shares/large-windows',
    'broker/features/shares/ordered',
    'broker/startup/secured-directory',
    'broker/features/tiering/deletion.',
    'broker/features/tiering/reads/wide-replay',
    'broker/together/',
    'broker/features/undelete/',
    'clients/admin/balance/run',
    'clients/cli',
    'clients/commands/',
    'clients/console/api',
    'clients/console/browser',
    'clients/console/limits',
    'clients/console/names',
    'clients/console/queue-browser',
    'clients/console/records',
    'clients/console/permissions',
    'clients/console/sizes',
    'clients/console/subjects',
    'clients/kafka-scripts',
    'clients/kafkajs/admin/admin',
    'clients/kafkajs/connecting',
    'clients/kafkajs/consumer',
    'clients/kafkajs/equivalence',
    'clients/kafkajs/failover',
    'clients/kafkajs/handlers',
    'clients/kafkajs/rebalancing',
    'clients/kafkajs/replay/model',
    'clients/kafkajs/replay/replay',
    'clients/kafkajs/replay/tiered',
    'clients/kafkajs/transactions',
    'clients/launch/',
    'clients/mirror/commands',
    'clients/mirror/console',
    'clients/outages/',
    'clients/queue/policy',
    'clients/queue/redrive',
    'clients/queue/security',
    'clients/records/plain-filters',
    'clients/records/searches',
    'clients/remote/logins',
    'clients/schemas/console',
    'clients/schemas/replay',
    'cluster/',
    'fuzz/',
    'lint/',
    'process/',
    'protocol/codec',
    'protocol/schema-formats/json/compare',
    'protocol/schema-formats/protobuf/properties',
    'releases/api/names',
    'releases/api/types',
    'releases/data/journal',
    'releases/data/topics',
    'replication/controller/partitions',
    'runner/runner',
    'scripts/',
    'simulate/',
    'storage/catalog/crash',
    'storage/catalog/damage',
    'storage/catalog/few-syncs',
    'storage/cleaner/clean-log',
    'storage/journal/crash',
    'storage/journal/replay'
  ],
  full: [
    'clients/console/accessibility',
    'clients/console/cluster',
    'clients/console/records-browser',
    'clients/console/security-browser',
    'clients/console/subjects-browser',
    'clients/outages/nodes',
    'clients/outages/page',
    'cluster/roles',
    'cluster/runbooks/',
    'cluster/schemas',
    'cluster/undo-runbooks',
    'broker/features/undelete/mistakes',
    'clients/kafkajs/replay/complete-or-error',
    'process/memory',
    'process/small-heap',
    'releases/',
    'scripts/failover',
    'scripts/package',
    'scripts/soak',
    'simulate/plants/backup',
    'simulate/plants/changes',
    'simulate/plants/kafkajs',
    'simulate/plants/mirror',
    'simulate/stories/half-broken',
    'storage/on-windows'
  ],
  release: ['simulate/slow-clients', 'simulate/stories/half-broken-variants', 'simulate/stories/late-requests-planted']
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
