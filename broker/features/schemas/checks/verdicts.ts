// The two ways in which a check does not accept a batch.
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { Side } from '../../../../protocol/schema-formats/base/wire.ts'
import type { Refusal } from '../../../../storage/log/write/validate.ts'

export interface Fault {
  readonly index: number
  readonly side: Side
  /** Continues "the key" or "the value". */
  readonly problem: string
}

/** The registry or the thread gave no answer, so the batch is neither good nor bad. */
export class Undecided extends Error {
  override readonly name = 'Undecided'
}

export const schemaText = (schemaId: number | string): string =>
  typeof schemaId === 'number' ? `schema id ${schemaId}` : `schema guid ${schemaId}`

/** `faults` are in the order of the records. */
export function invalidRecords(topic: string, faults: readonly Fault[]): Refusal {
  // Java's producer expects at most one error for a record.
  const recordErrors = faults
    .filter((each, at) => each.index !== faults[at - 1]?.index)
    .map(({ index, side, problem }) => ({ batchIndex: index, batchIndexErrorMessage: `the ${side} ${problem}` }))
  const { batchIndex, batchIndexErrorMessage } = recordErrors[0]!
  const errorMessage = `topic ${topic} rejects record ${batchIndex} of the batch: ${batchIndexErrorMessage}`
  return { kind: 'refused', errorCode: ErrorCode.INVALID_RECORD, errorMessage, recordErrors }
}

/** After NOT_ENOUGH_REPLICAS, every client knows that nothing was written, and sends the batch again. */
export function tryAgain(reason: string): Refusal {
  const errorMessage = `the schemas of the records cannot be checked at the moment: ${reason}`
  return { kind: 'refused', errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, errorMessage, recordErrors: [] }
}
