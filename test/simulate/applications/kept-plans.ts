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
  }
}
