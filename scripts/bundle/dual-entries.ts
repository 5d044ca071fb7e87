// The entries of the package that have one file for `import` and one for `require`.

export const DUAL_ENTRIES = [
  { name: 'queue', typesFrom: 'clients/queue/index.js', functions: ['queue'] },
  { name: 'entry', typesFrom: 'clients/index.js', functions: ['queue', 'startBroker', 'startCluster'] }
] as const
