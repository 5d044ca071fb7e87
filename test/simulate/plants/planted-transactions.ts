// Bugs in transactions. Like the bugs in planted.ts, they are injected into a copy of the sources to test the simulator.
import { one, type Plant } from './planted.ts'

const RESUME = 'for (const [id, transaction] of open) this.#continue(id, transaction)'

const BUGS: readonly Plant[] = [
  {
    name: 'transactions: a new coordinator does not send the missing markers',
    // Records whose marker is missing are committed or aborted with the producer's next transaction, so this bug can
    // violate several invariants.
    expected: ['transactions-end', 'exactly-once', 'isolation'],
    kinds: ['kill', 'power-loss-all'],
    changes: one(
      'broker/transactions/shard.ts',
      RESUME,
      `for (const [id, each] of [...open]) {
        if (isPrepared(each)) void this.#store(id, completed(each, this.#parts.clock.nowMs()))
        else this.#continue(id, each)
      }`
    )
  },
  {
    name: 'transactions: EndTxn does not check the producer epoch',
    expected: ['fencing', 'atomic'],
    changes: one('broker/transactions/decide.ts', 'if (request.producerEpoch !== current.producerEpoch)', 'if (false)')
  },
  {
    name: 'transactions: the last stable offset passes an open transaction',
    expected: ['stable-offset'],
    changes: one('storage/log/producers/producers.ts', 'this.#open.values().next().value', '[...this.#open].at(-1)')
  },
  {
    name: 'transactions: a start does not check the index of aborted transactions',
    expected: ['isolation', 'exactly-once', 'committed-views'],
    kinds: ['damaged-side-file'],
    changes: one('storage/log/state/found-segments.ts', '= checkIndexes(options, segment, expected)', '= null')
  },
  {
    name: 'transactions: a leader skips the verification',
    expected: ['fencing', 'transactions-end'],
    changes: one('broker/transactions/writes/verification.ts', '!this.#o.isEnabled()', 'true')
  },
  {
    name: 'transactions: an offset is visible before its commit',
    expected: ['group-offsets', 'exactly-once'],
    changes: one(
      'broker/groups/state/state.ts',
      'this.pending.add(change.producerId, change.record, onChange)',
      'this.pending.add(change.producerId, change.record, onChange); return [change.record];'
    )
  },
  {
    name: 'transactions: a new coordinator aborts a prepared commit',
    expected: ['atomic', 'exactly-once', 'isolation'],
    kinds: ['kill', 'power-loss-all'],
    changes: one(
      'broker/transactions/shard.ts',
      RESUME,
      `for (const [id, each] of [...open]) {
        if (each.state === 'PrepareCommit') void this.#store(id, { ...each, state: 'PrepareAbort' })
        else this.#continue(id, each)
      }`
    )
  },
  {
    name: 'transactions: a follower leaves aborted transactions out of its index',
    // No client notices this while the leaders stay.
    expected: ['committed-views', 'isolation'],
    changes: one(
      'storage/log/append.ts',
      'updateProducer(log, batch)\n    log.epochs.assign(epoch, base)',
      'log.producers.update(batch, 0); log.epochs.assign(epoch, base);'
    )
  },
  {
    name: 'transactions: recovery leaves an aborted transaction out of the index',
    expected: ['isolation'],
    kinds: ['kill', 'power-loss-all'],
    changes: one('storage/log/state/recovered-producers.ts', 'segment.noteAborted(aborted)', ';')
  }
]

export const TRANSACTION_PLANTS: readonly Plant[] = BUGS.map(each => ({ ...each, clients: ['basic', 'transactions'] }))
