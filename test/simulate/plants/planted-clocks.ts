// Bugs that let one wrong clock decide. Like the bugs in planted.ts, they are injected into a copy of the sources to test the
// simulator.
import { one, type Plant } from './planted.ts'

const CLUSTER_CLOCK = 'broker/health/cluster-clock.ts'

export const CLOCK_PLANTS: readonly Plant[] = [
  {
    name: "clocks: records expire by the leader's own clock",
    expected: ['timestamps', 'reads-committed'],
    changes: one(CLUSTER_CLOCK, 'this.expiryNow() ?? 0', 'this.ownNow()'),
    kinds: ['clock-jump']
  },
  {
    name: "clocks: timestamps are judged by the leader's own clock",
    expected: ['timestamps'],
    changes: one(CLUSTER_CLOCK, 'latestMs: () => this.latestNow()', 'latestMs: () => this.ownNow()'),
    kinds: ['clock-jump']
  },
  {
    name: "clocks: the remote log expires by the leader's own clock",
    expected: ['retention-kept', 'timestamps'],
    changes: [
      { file: CLUSTER_CLOCK, find: 'nowMs: () => this.now(),', replace: 'nowMs: () => this.ownNow(),' },
      {
        file: 'broker/features/tiering/uploads/partition-uploads.ts',
        find: 'expiryMs(this.#o.dataClock)',
        replace: 'this.#o.dataClock.nowMs()'
      }
    ],
    kinds: ['clock-jump'],
    clients: [],
    layout: { features: ['tiering'] }
  }
]
