// Each of these bugs undoes one thing that the broker does for kafkajs. Like the bugs in planted.ts, they are injected
// into a copy of the sources to test the simulator. Planned changes alone must find them, unless they name faults.
import { one, type Plant } from './planted.ts'

const OWN = 'broker/features/kafkajs'
const DEPARTURE = `${OWN}/stop/departure.ts`
const GROUPS = 'broker/groups/kafkajs-groups.ts'
const WITHOUT_FORWARDED_FETCH = one(`${OWN}/forwarding/reads.ts`, 'client.canForwardTo(each.leader)', 'false')
const CHANGES = 'clients/simulate/models/kafkajs/planned-changes.ts'
/** No bug: every planned change adds partitions, and their first record arrives before the group has rebalanced. */
const ONLY_ADDED_PARTITIONS = [
  ...one(CHANGES, 'dice.below(10)', '9'),
  ...one(CHANGES, 'pause(clock, 1000)', 'pause(clock, 100)')
]
/** No bug: every planned change is a stop that outlasts the retries of kafkajs. Otherwise one in ten is. */
export const ONLY_LONG_STOPS = [
  ...one(CHANGES, 'dice.below(10)', '0'),
  ...one(CHANGES, 'dice.pick(DOWN_MS)', 'DOWN_MS.at(-1)')
]

const BUGS: readonly Plant[] = [
  {
    name: 'kafkajs: a producer gets the true leaders',
    expected: ['send-whole'],
    kinds: ['kill'],
    changes: one(`${OWN}/gateway/gateways.ts`, 'return withLeader(response, gateway)', 'return response')
  },
  {
    // Without the first change, the forwarding of fetches would hide the second.
    name: 'kafkajs: a former leader refuses fetches',
    expected: ['group-stays'],
    changes: [...WITHOUT_FORWARDED_FETCH, ...one('broker/fetch/read.ts', 'isKafkajs || isInRack', 'isInRack')]
  },
  {
    name: 'kafkajs: a broker that has lost its replica refuses fetches',
    expected: ['group-stays'],
    changes: WITHOUT_FORWARDED_FETCH
  },
  {
    name: 'kafkajs: a leader appends a forwarded write behind its successors',
    expected: ['send-order'],
    kinds: ['cut'],
    foundBy: 'test/simulate/plants/kafkajs.test.ts',
    changes: one(`${OWN}/forwarding/recent-writers.ts`, 'stamp && isOvertaken', 'false && isOvertaken')
  },
  {
    name: 'kafkajs: other records with the same sequence numbers count as a duplicate',
    expected: ['send-whole', 'acked-is-committed'],
    kinds: ['kill', 'reset'],
    changes: one(`${OWN}/failover/reused-sequences.ts`, "result.kind === 'duplicate'", 'false')
  },
  {
    name: 'kafkajs: a stopping coordinator leaves its members behind',
    expected: ['members-sent-on'],
    changes: [...ONLY_LONG_STOPS, ...one(DEPARTURE, 'await this.#sendConsumersOn()', 'void 0')]
  },
  {
    name: 'kafkajs: added partitions cause no rebalance',
    expected: ['nothing-skipped'],
    changes: [
      ...one('broker/groups/coordinator.ts', 'shard.kafkajs.beforeHeartbeat(request.groupId)', 'void 0'),
      ...one('broker/features/kafkajs/grown-topics.ts', 'this.#noticeMs.set(topic, noticeMs)', 'void 0')
    ]
  },
  {
    name: 'kafkajs: a group begins added partitions at their end',
    expected: ['nothing-skipped'],
    changes: [...ONLY_ADDED_PARTITIONS, ...one(GROUPS, '&& this.#added.has(group)', '&& false')]
  },
  {
    name: 'kafkajs: the start of a partition without a commit is forgotten',
    expected: ['nothing-skipped'],
    changes: one(GROUPS, 'this.#owner.live().get(groupId)?.members.size', 'false')
  }
]

export const KAFKAJS_PLANTS: readonly Plant[] = BUGS.map(each => ({ kinds: [], ...each, clients: ['kafkajs'] }))
