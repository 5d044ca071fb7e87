// Bugs in queues. Like the bugs in planted.ts, they are injected into a copy of the sources to test the simulator.
import { one, type Plant } from './planted.ts'

const WINDOW = 'broker/features/shares/window'
/** The invariants that are violated if a lock ends early. `dead-letters` is one of them: if the lock ends early in the
 *  last delivery attempt, the record gets a dead letter although the worker accepts it in time. */
const LOCK_LOST = ['queue-lock', 'dead-letters'] as const
const CRASHES = ['kill', 'power-loss-all'] as const

const BUGS: readonly Plant[] = [
  {
    name: 'queues: the end of a session ends the locks of all members',
    expected: LOCK_LOST,
    changes: one(`${WINDOW}/expiry.ts`, ' && status.memberId === memberId', '')
  },
  {
    name: 'queues: a renewal ends the lock',
    expected: LOCK_LOST,
    changes: one(`${WINDOW}/acknowledge.ts`, 'time.monotonicMs + rules.lockMs', 'time.monotonicMs')
  },
  {
    name: 'queues: an acknowledgement is confirmed before it is stored',
    expected: ['queue-finished', 'queue-attempts', 'dead-letters'],
    changes: one(
      'broker/features/shares/stored-window.ts',
      'return this.#enqueue(this.#awaitingWrite)',
      'void this.#enqueue(this.#awaitingWrite); return Promise.resolve(DONE);'
    )
  },
  {
    name: 'queues: a new leader forgets which records are finished',
    expected: ['queue-finished'],
    kinds: CRASHES,
    changes: one(
      `${WINDOW}/restore.ts`,
      'for (const batch of batches)',
      'for (const batch of batches.filter(each => statusOf(each, rules)))'
    )
  },
  {
    name: 'queues: a new leader skips the records before the first stored batch',
    expected: ['queue-delivers', 'dead-letters'],
    kinds: CRASHES,
    changes: one(
      `${WINDOW}/restore.ts`,
      'new Window(startOffset,',
      'new Window(batches[0]?.firstOffset ?? startOffset,'
    )
  },
  {
    name: 'queues: a lock never expires',
    expected: ['queue-delivers'],
    changes: one(`${WINDOW}/acquire.ts`, 'sinceMs + this.#rules.lockMs', 'Infinity')
  },
  {
    name: 'queues: a record is delivered once more than the limit allows',
    expected: ['queue-attempts'],
    changes: one(`${WINDOW}/status.ts`, 'deliveryCount >= rules.deliveryLimit', 'deliveryCount > rules.deliveryLimit')
  },
  {
    name: 'queues: a new leader forgets the retry pause',
    expected: ['queue-delay'],
    kinds: CRASHES,
    changes: one(`${WINDOW}/restore.ts`, 'if (notBeforeMs > 0)', 'if (false)')
  },
  {
    name: 'queues: a delayed record is delivered with the record before it',
    expected: ['queue-delay'],
    changes: one(`${WINDOW}/acquire.ts`, 'if (batch.notBefore !== null)', 'if (false)')
  },
  {
    name: 'queues: a dead letter is dropped if its write fails',
    expected: ['dead-letters'],
    kinds: ['kill', 'disk-full'],
    changes: one('broker/features/shares/dead-letters.ts', 'if (failure !== null)', 'if (false)')
  },
  {
    name: 'queues: a leader does not notice that the offsets were reset',
    expected: ['queue-delivers'],
    changes: one(
      'broker/features/shares/stored-window.ts',
      'stateEpoch !== this.#stateEpoch || !hasSameStart || hasLostBatches',
      '((this.#stateEpoch = stateEpoch), false)'
    )
  },
  {
    name: 'queues: the share coordinator deletes records that it still needs',
    expected: ['queue-delivers', 'queue-finished', 'queue-attempts'],
    kinds: CRASHES,
    changes: one(
      'broker/features/shares/state/shard.ts',
      'Math.min(this.#states.oldestNeededOffset, log.highWatermark)',
      'log.highWatermark'
    )
  },
  {
    name: 'queues: a key continues when its job is released',
    expected: ['queue-order'],
    changes: one(`${WINDOW}/window.ts`, 'if (status === null)', "if (status === null || status.kind === 'delayed')")
  },
  {
    name: 'queues: a key continues before the outcome of its job is stored',
    expected: ['queue-order'],
    changes: one(`${WINDOW}/window.ts`, 'if (status === null)', 'if (status === null || status.to === null)')
  },
  {
    name: 'queues: the backlog of a blocked key stops the other keys',
    expected: ['queue-delivers'],
    changes: one(`${WINDOW}/key-order.ts`, 'return isOrdered && storesPages', 'return false && storesPages')
  },
  {
    name: 'queues: a new leader forgets the parked keys',
    expected: ['queue-delivers'],
    kinds: CRASHES,
    changes: one(`${WINDOW}/restore.ts`, 'paged?.parkedKeys ?? []', '[]')
  },
  {
    name: 'queues: a changed page is not stored',
    expected: ['queue-finished', 'queue-attempts', 'queue-order'],
    kinds: CRASHES,
    changes: one(`${WINDOW}/pages.ts`, 'Array.from(this.#changed,', 'Array.from([],')
  },
  {
    name: 'queues: retention does not wait for dead letters',
    expected: ['dead-letters'],
    changes: one('broker/features/shares/retention-holds.ts', 'startOffset < 0 || startOffset >= hold.end', 'true')
  },
  {
    name: 'queues: a rewind discards the earlier jobs',
    expected: ['queue-delivers', 'dead-letters'],
    changes: one('broker/features/shares/state/rewind.ts', 'startOffset < 0 || startOffset >= to', 'true')
  },
  {
    name: 'queues: a paused queue delivers',
    expected: ['queue-delay'],
    changes: one(`${WINDOW}/acquire.ts`, 'rules.isPaused ?', 'false ?')
  },
  {
    name: 'queues: a pipelined fetch withdraws one delivery too many',
    expected: LOCK_LOST,
    changes: one('broker/features/shares/pipeline.ts', 'splice(0, fetches)', 'splice(0, fetches && fetches + 1)')
  },
  {
    name: 'queues: a pipelined fetch reports every acknowledgement as stored',
    expected: ['queue-finished', 'queue-attempts', 'queue-order', 'dead-letters'],
    changes: one('broker/features/shares/pipeline.ts', '...(await pending),', '...(await pending), errorCode: 0,')
  }
]

export const QUEUE_PLANTS: readonly Plant[] = BUGS.map(each => ({ ...each, clients: ['share'] }))
