// Checks for transactions that keep consumers with read_committed from reading.

import { listed } from '../../../protocol/listing.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { ageText } from '../quantities.ts'
import type { Remote } from '../requests/remote.ts'
import { blockedBy, HANGING, type OpenTransaction, openTransactions, ownerOf } from '../transactions.ts'
import type { Finding } from './finding.ts'

/** Transactions that have been open for less than this time are not reported. The value is half of the producers'
 *  default transaction.timeout.ms. */
const TOLERATED_MS = 30_000
const REPORTED_MAX = 5

export async function checkTransactions(remote: Remote): Promise<readonly Finding[]> {
  return transactionFindings(await openTransactions(remote), Date.now())
}

export function transactionFindings(open: readonly OpenTransaction[], nowMs: TimestampMs): readonly Finding[] {
  const hanging = open.filter(({ state }) => state === HANGING)
  const old = open.filter(
    each => each.state !== HANGING && each.undecided.length > 0 && nowMs - each.sinceMs > TOLERATED_MS
  )
  const findings = [...hanging, ...old].slice(0, REPORTED_MAX).map(each => findingOf(each, nowMs))
  return findings.length > 0
    ? findings
    : [{ level: 'ok', text: `no transaction has held back consumers for ${ageText(TOLERATED_MS)}` }]
}

function findingOf(transaction: OpenTransaction, nowMs: TimestampMs): Finding {
  const { state, sinceMs, info, producerId } = transaction
  const subject = `a transaction of ${ownerOf(transaction)}`
  const effect = `consumers with read_committed wait in ${listed(blockedBy(transaction))}`
  const command = `moldau transaction abort --producer ${producerId}`
  if (state === HANGING) {
    return {
      level: 'problem',
      text: `${subject} is hanging; ${effect}`,
      advice: `the transaction will not end by itself; abort it: ${command}`
    }
  }
  const text = `${subject} has been open for ${ageText(nowMs - sinceMs)}; ${effect}`
  if (state !== 'Ongoing')
    return { level: 'warning', text, advice: 'the transaction ends when its partitions have enough in-sync replicas' }
  const left = ageText(Math.max(0, sinceMs + (info?.timeoutMs ?? 0) - nowMs))
  return {
    level: 'warning',
    text,
    advice: `check that producer; the transaction times out in ${left}; to abort it now: ${command}`
  }
}
