// Bugs in mirrors. Like the bugs in planted.ts, they are injected into a copy of the sources to test the simulator.
import { one, type Plant } from './planted.ts'

const STEP = 'broker/features/mirror/records/step.ts'
const COPY = 'broker/features/mirror/records/copy.ts'
const PARTITION = 'broker/partitions/partition/partition.ts'

const BUGS: readonly Plant[] = [
  {
    name: 'mirror: the last batch is not compared with the source',
    expected: ['mirror-prefix'],
    changes: one(
      STEP,
      "copy.phase = copy.last === null ? 'copying' : 'comparing'",
      "copy.phase = 'copying', copy.doubtedMs = null"
    ),
    kinds: ['unclean-election']
  },
  {
    name: 'mirror: records that the source has dropped are passed over',
    expected: ['mirror-prefix'],
    changes: one(STEP, '!copy.hasBegun || skipsDeleted', 'true'),
    kinds: ['cut']
  },
  {
    name: 'mirror: a promotion leaves transactions open',
    expected: ['progress'],
    changes: one(PARTITION, 'this.#o.onWritable(this)', '')
  },
  {
    name: 'mirror: a promotion commits the open transactions',
    expected: ['mirror-prefix', 'mirror-view'],
    changes: one('broker/partitions/mirrored-transactions.ts', 'commits: false', 'commits: true')
  },
  {
    name: "mirror: a group's offset is copied before its records",
    expected: ['group-offsets'],
    changes: one(
      'broker/features/mirror/rounds/own-groups.ts',
      'const offset = Math.min(wanted.offset, end)',
      'const offset = wanted.offset'
    ),
    kinds: [],
    layout: { brokers: 1, mix: ['rate'] }
  },
  {
    name: 'mirror: a restarted broker takes a mirrored topic for an ordinary one',
    expected: ['mirror-prefix'],
    changes: one(
      'broker/partitions/open-partitions.ts',
      'this.#applyRules(partition)',
      'if (log.logEndOffset === 0) this.#applyRules(partition)'
    ),
    kinds: ['restart-all']
  },
  {
    name: 'mirror: a promotion does not wait for the records',
    expected: ['mirror-whole'],
    changes: one('clients/operations/mirror/promotion.ts', 'isForced ? null : judge(', 'true ? null : judge('),
    kinds: ['cut']
  },
  {
    name: 'mirror: a copy goes on although tombstones may have expired',
    expected: ['mirror-view'],
    changes: one(STEP, 'else if (copy.stop?.isAccepted)', 'else if (true)'),
    kinds: [],
    layout: { brokers: 1, mix: ['backlog'] }
  },
  {
    name: 'mirror: a copy goes on although a marker may have expired',
    expected: ['mirror-view'],
    changes: one(STEP, "stop(copy, 'lost-marker',", 'return !String('),
    kinds: [],
    layout: { brokers: 1, mix: ['backlog'] }
  },
  {
    name: 'mirror: under a rate, a copy only compares its last batch',
    expected: ['mirror-advances'],
    changes: [
      ...one(COPY, '!isFenced && ', ''),
      ...one(COPY, 'if (wasCopying)', 'if (true)'),
      ...one(COPY, "compared === 0 || this.#copy.phase === 'copying'", 'compared === 0')
    ],
    kinds: [],
    layout: { brokers: 1, mix: ['rate'] }
  }
]

export const MIRROR_PLANTS: readonly Plant[] = BUGS.map(each => ({
  ...each,
  layout: { hasMirror: true, mix: [], ...each.layout }
}))
