// Short plans that have shown a bug, each under the name of what must hold.
import type { Plan } from './plan/plan.ts'

export const KEPT_PLANS: Readonly<Record<string, Plan>> = {
  'the lag grows during a slow onPartitionsAssigned': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { billing: { consumer: { topics: ['orders'], callbacks: { usualMs: 27_000 } } } },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 30_000 },
      { do: 'add-partition', topic: 'orders' },
      { do: 'wait', ms: 30_000 },
      { do: 'send', topic: 'orders', count: 5 },
      { do: 'wait', ms: 30_000 }
    ]
  },
  'a member of KIP-848 does not wait for its former session after a long outage': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { billing: { consumer: { topics: ['orders'], options: { groupProtocol: 'consumer' } } } },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 15_000 },
      { do: 'outage', kind: 'kill-all', node: 1, ms: 40_500 }
    ]
  },
  'a consumer restarts after an outage during which its handler is slow': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { billing: { consumer: { topics: ['orders'], handler: { usualMs: 120_000 } } } },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 10_000 },
      { do: 'send', topic: 'orders', count: 1 },
      { do: 'wait', ms: 1000 },
      { do: 'outage', kind: 'kill-all', node: 1, ms: 45_000 },
      { do: 'wait', ms: 125_000 }
    ]
  },
  'a transaction succeeds after an abort, although the leader has forgotten the producer since': {
    seed: 4,
    brokers: 1,
    partitions: 1,
    settings: { 'producer.id.expiration.ms': 20_000 },
    services: {
      shop: { producer: { options: { transactionalId: 'slot', idempotent: true }, topic: 'orders', everyMs: 30_000 } }
    },
    steps: [
      { do: 'start', service: 'shop', slot: 0 },
      { do: 'wait', ms: 400_000 }
    ]
  },
  'a send meets its deadline although later requests to its partition were written': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { shop: { producer: { topic: 'orders', everyMs: 500, neverWaits: true } } },
    steps: [
      { do: 'start', service: 'shop', slot: 0 },
      { do: 'wait', ms: 5000 },
      { do: 'cut', kind: 'silent', service: 'shop', slot: 0, ms: 60_000 },
      { do: 'wait', ms: 70_000 }
    ]
  },
  'a static member of KIP-848 does not take its instance id back from a classic successor': {
    // With this seed, the first process has the protocol 'consumer' and the second 'classic'.
    seed: 2,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      billing: { consumer: { topics: ['orders'], options: { groupProtocol: 'alternating', groupInstanceId: 'slot' } } }
    },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 5000 },
      { do: 'cut', kind: 'silent', service: 'billing', slot: 0, ms: 10_000 },
      { do: 'deploy', service: 'billing', slot: 0, ms: 40_000 },
      { do: 'wait', ms: 60_000 }
    ]
  },
  'a static member of KIP-848 joins again after its session has expired': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      billing: { consumer: { topics: ['orders'], options: { groupProtocol: 'consumer', groupInstanceId: 'slot' } } }
    },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 5000 },
      { do: 'cut', kind: 'closed', service: 'billing', slot: 0, ms: 50_000 },
      { do: 'wait', ms: 55_000 },
      { do: 'send', topic: 'orders', count: 1 },
      { do: 'wait', ms: 30_000 }
    ]
  },
  'a reader without commits does not repeat a record whose handler has outlasted a rebalance': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { audit: { consumer: { topics: ['orders'], commits: 'never', handler: { usualMs: 80_000 } } } },
    steps: [
      { do: 'start', service: 'audit', slot: 0 },
      { do: 'wait', ms: 10_000 },
      { do: 'send', topic: 'orders', count: 2 },
      { do: 'wait', ms: 81_000 },
      { do: 'add-partition', topic: 'orders' },
      { do: 'wait', ms: 170_000 }
    ]
  },
  'a classic member does not wait for its former self when a new coordinator has forgotten its leave': {
    seed: 1,
    brokers: 1,
    partitions: 2,
    settings: {},
    services: { billing: { consumer: { topics: ['orders'], options: { heartbeatInterval: 2000 } } } },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'start', service: 'billing', slot: 1 },
      { do: 'wait', ms: 20_000 },
      { do: 'cut', kind: 'slow-link', service: 'billing', slot: 1, ms: 1000 },
      { do: 'call', service: 'billing', slot: 0, call: 'consumer.stop', ms: 3000 },
      { do: 'wait', ms: 200 },
      { do: 'outage', kind: 'kill-all', node: 1, ms: 200 },
      { do: 'wait', ms: 2000 },
      { do: 'send', topic: 'orders', count: 1 },
      { do: 'wait', ms: 60_000 }
    ]
  },
  'disconnect() does not wait for the heartbeat that follows a slow handler in an outage': {
    seed: 520006,
    brokers: 1,
    partitions: 2,
    settings: {},
    services: {
      importer: { producer: { topic: 'orders', everyMs: 500, size: 4 } },
      billing: {
        consumer: {
          options: { groupProtocol: 'consumer' },
          run: { partitionsConsumedConcurrently: 2 },
          topics: ['orders'],
          handler: { slowMs: 75_000 }
        }
      }
    },
    steps: [
      { do: 'start', service: 'importer', slot: 0 },
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 40_114 },
      { do: 'deploy', service: 'billing', slot: 0, ms: 20_886 },
      { do: 'outage', kind: 'power-off-all', node: 1, ms: 60_000 }
    ]
  },
  'a consumer and `moldau consume` read a backlog whose transfer outlasts their timeouts': {
    seed: 1,
    brokers: 1,
    partitions: 2,
    settings: {},
    services: {
      billing: { consumer: { topics: ['orders'], fromBeginning: true } },
      terminal: { command: { topic: 'orders', follows: true } }
    },
    steps: [
      { do: 'send', topic: 'orders', count: 10, bytes: 15_000 },
      { do: 'bandwidth', service: 'billing', down: 5000 },
      { do: 'bandwidth', service: 'terminal', down: 5000 }
    ]
  },
  '`moldau consume` follows added partitions, also in a group': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      terminal: { command: { topic: 'orders', follows: true } },
      archive: { command: { topic: 'orders', follows: true, hasGroup: true } }
    },
    steps: [
      { do: 'start', service: 'terminal', slot: 0 },
      { do: 'start', service: 'archive', slot: 0 },
      { do: 'wait', ms: 5000 },
      { do: 'add-partition', topic: 'orders' }
    ]
  },
  '`moldau consume` does not continue at its old offset in a topic that is created again': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: { terminal: { command: { topic: 'orders', follows: true } } },
    steps: [
      { do: 'start', service: 'terminal', slot: 0 },
      { do: 'send', topic: 'orders', count: 5 },
      { do: 'wait', ms: 2000 },
      { do: 'cut', kind: 'frozen', service: 'terminal', slot: 0, ms: 10_000 },
      { do: 'wait', ms: 1000 },
      { do: 'recreate', topic: 'orders' },
      { do: 'send', topic: 'orders', count: 30 }
    ]
  },
  '`moldau consume` reads the other partitions while one has no leader': {
    seed: 1,
    brokers: 3,
    partitions: 3,
    hasSingleReplicas: true,
    settings: {},
    services: { terminal: { command: { topic: 'payments', follows: true } } },
    steps: [
      { do: 'start', service: 'terminal', slot: 0 },
      { do: 'wait', ms: 2000 },
      { do: 'outage', kind: 'kill-one', node: 1, ms: 50_000 },
      { do: 'wait', ms: 13_000 },
      { do: 'send', topic: 'payments', count: 1 }
    ]
  },
  'the wait for a heartbeat between two records does not count towards the handlerTimeout': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      billing: { consumer: { topics: ['orders'], options: { handlerTimeout: 20_000 }, handler: { usualMs: 1000 } } }
    },
    steps: [
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 10_000 },
      { do: 'send', topic: 'orders', count: 200 },
      { do: 'wait', ms: 1500 },
      { do: 'outage', kind: 'restart-one', node: 1, ms: 129_000 }
    ]
  },
  '`moldau consume --group` commits no offset of a deleted topic for its successor': {
    seed: 1300224,
    brokers: 1,
    partitions: 4,
    settings: {},
    services: {
      shop: { producer: { topic: 'payments', everyMs: 1000, burst: 12 } },
      terminal: { command: { topic: 'orders', follows: true, hasGroup: true }, distanceMs: 40 }
    },
    steps: [
      { do: 'start', service: 'shop', slot: 0 },
      { do: 'start', service: 'terminal', slot: 0 },
      { do: 'wait', ms: 100 },
      { do: 'await', service: 'shop', slot: 0, moment: 'response', api: 'Produce', skips: 2, ms: 400 },
      { do: 'send', topic: 'orders', count: 5 },
      { do: 'wait', ms: 179 },
      { do: 'await', service: 'terminal', slot: 0, moment: 'response', api: 'Fetch', skips: 0, ms: 400 },
      { do: 'recreate', topic: 'orders' },
      { do: 'send', topic: 'orders', count: 30 }
    ]
  },
  'a consumer that never commits keeps its position in an added partition after its session has ended': {
    seed: 1407615,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      importer: { distanceMs: 40, producer: { topic: 'orders', everyMs: 1000 } },
      billing: { consumer: { topics: ['orders'], commits: 'never' } }
    },
    steps: [
      { do: 'start', service: 'importer', slot: 0 },
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 500 },
      { do: 'add-partition', topic: 'orders' },
      { do: 'wait', ms: 65_000 },
      { do: 'cut', kind: 'one-way', service: 'billing', slot: 0, ms: 45_000 }
    ]
  },
  'the pauses of a quota do not count towards the stallTimeout of a replay': {
    seed: 1,
    brokers: 1,
    partitions: 1,
    settings: {},
    quotas: { fetch: 10_000, hasKafkasRule: true },
    services: { billing: { consumer: { topics: ['payments'] } } },
    steps: [
      { do: 'send', topic: 'orders', count: 30, bytes: 7500 },
      { do: 'start', service: 'billing', slot: 0 },
      { do: 'wait', ms: 2000 },
      { do: 'call', service: 'billing', slot: 0, call: 'kafka.replay', n: 2, options: { stallTimeout: 5000 } },
      { do: 'wait', ms: 30_000 }
    ]
  },
  'a large send ends at its deadline if the link is cut': {
    seed: 510005,
    brokers: 1,
    partitions: 4,
    settings: {},
    services: { shop: { producer: { topic: 'orders', everyMs: 21_000, largeOneIn: 1, burst: 8 } } },
    steps: [
      { do: 'start', service: 'shop', slot: 0 },
      { do: 'wait', ms: 13_845 },
      { do: 'cut', kind: 'one-way', ms: 66_000 }
    ]
  },
  'a large send with a request timeout of 0 opens few connections': {
    seed: 2100212,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      importer: {
        mistake: { of: 'client', option: 'requestTimeout', value: 0 },
        producer: { options: { idempotent: true }, topic: 'orders', everyMs: 3000, largeOneIn: 1 }
      }
    },
    steps: [
      { do: 'start', service: 'importer', slot: 0 },
      { do: 'await', service: 'importer', slot: 0, moment: 'request', api: 'Produce', skips: 0, ms: 400 },
      { do: 'cut', kind: 'silent', service: 'importer', slot: 0, ms: 50_250 }
    ]
  },
  'a job below the size of a shared batch is added although its transfer outlasts a short timeout': {
    seed: 1602406,
    brokers: 1,
    partitions: 1,
    settings: {},
    services: {
      mailer: {
        worker: { options: { properties: { 'request.timeout.ms': 4000 } }, addsEveryMs: 1000, largeOneIn: 1 }
      }
    },
    steps: [
      { do: 'bandwidth', service: 'mailer', up: 30_000 },
      { do: 'start', service: 'mailer', slot: 0 },
      { do: 'wait', ms: 90_000 }
    ]
  },
  'a reader makes progress on a link that needs longer for 1 MB than a connection may be idle': {
    seed: 510094,
    brokers: 1,
    partitions: 1,
    settings: { 'connections.max.idle.ms': 50_000 },
    services: { terminal: { command: { topic: 'orders', follows: true } } },
    steps: [
      { do: 'bandwidth', service: 'terminal', down: 5000, up: 5000 },
      { do: 'send', topic: 'orders', count: 100, bytes: 19_800 }
    ]
  }
}
