// Draws the moments at which steps are aimed. Most of the time of an application is waiting, so a step at a random time rarely
// meets an open request or a running handler.
import type { Dice } from '../../../../clients/simulate/world/random.ts'
import { type AwaitStep, producerOptionsOf, type Service, type Slot } from './plan.ts'

/** What brings a moment about: nothing but time, new records, or a new process of the service. */
export type Cause = 'time' | 'records' | 'start'

export interface Target {
  readonly cause: Cause
  readonly step: AwaitStep
}

const TRANSACTION = ['AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn']

export function drawTarget(dice: Dice, slot: Slot, service: Service): Target {
  const { producer, consumer, worker } = service
  const exchange = (cause: Cause, api: string | undefined, skips: number): Target => {
    const moment = dice.pick(['request', 'response', 'response'] as const)
    return { cause, step: { do: 'await', ...slot, moment, ...(api && { api }), skips, ms: dice.pick([5, 50, 400]) } }
  }
  const work = (cause: Cause, moment: 'handler' | 'callback'): Target => ({
    cause,
    step: { do: 'await', ...slot, moment, skips: dice.pick([0, 0, 1]), ms: dice.pick([50, 2000, 5000]) }
  })
  const skips = dice.pick([0, 0, 1, 2])
  // Each request of a start, of a login and of a rebalance has its turn.
  if (dice.isOneIn(5)) return exchange('start', undefined, dice.below(producer ? 6 : 16))
  if (dice.isOneIn(10)) return exchange('time', undefined, skips)
  if (producer) {
    const isTransactional = producerOptionsOf(service).transactionalId !== undefined
    return isTransactional && dice.isOneIn(3) ? exchange('time', 'EndTxn', 0) : exchange('time', 'Produce', skips)
  }
  if (worker) {
    if (dice.isOneIn(3)) return work('records', 'handler')
    return exchange('records', dice.pick(['Produce', 'ShareFetch', 'ShareAcknowledge']), 0)
  }
  if (consumer?.callbacks && dice.isOneIn(5)) return work('start', 'callback')
  if (consumer && dice.isOneIn(3)) return work('records', 'handler')
  const ofCommits = consumer?.receipts ? ['Produce', ...TRANSACTION] : ['OffsetCommit']
  return exchange('records', consumer && dice.isOneIn(3) ? dice.pick(ofCommits) : 'Fetch', 0)
}
