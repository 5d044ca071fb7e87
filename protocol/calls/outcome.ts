// The result of the calls that have actions: a failure, the progress of a job, or a report as JSON.

import { MoldauError } from '../failure.ts'
import { array, bytes, EMPTY_BYTES, text } from '../schema.ts'
import { jsonBytes } from './json.ts'
import type { MirrorReports } from './mirror.ts'
import type { StoreReports } from './store.ts'
import type { UndeleteAnswers } from './undelete.ts'

/** One element. */
export const packedOutcome = array({ failure: text.orNull(), message: text, report: bytes })
export type PackedOutcome = (typeof packedOutcome)['decoded']

export interface Outcome<Report> {
  /** The code of a MoldauError, which may be unknown to this release. */
  readonly failure: string | null
  /** That of the failure, or the progress. */
  readonly message: string
  /** Undefined unless the work is done. */
  readonly report: Report | undefined
}

/** For each field of the response, the report of each action. */
interface Reports {
  readonly storeResponse: StoreReports
  readonly mirrorResponse: MirrorReports
  readonly undeleteResponse: UndeleteAnswers
}

export function packOutcome({ failure = null, message = '', report }: Partial<Outcome<unknown>>): PackedOutcome {
  return [{ failure, message, report: report === undefined ? EMPTY_BYTES : jsonBytes(report) }]
}

/** Undefined if the broker has refused the request, or does not know the call. The action selects the report's type. */
export function unpackOutcome<Key extends keyof Reports, Action extends keyof Reports[Key]>(
  response: Readonly<Record<NoInfer<Key>, PackedOutcome>>,
  field: Key,
  _action: Action
): Outcome<Reports[Key][Action]> | undefined {
  const [packed] = response[field]
  if (packed === undefined) return undefined
  return { ...packed, report: packed.report.length > 0 ? JSON.parse(packed.report.toString()) : undefined }
}

/** For tools. Throws if the broker lacks the feature. A broker that is stopping counts as one that is gone. */
export function servedOutcome<Report>(outcome: Outcome<Report> | undefined, feature: string): Outcome<Report> {
  if (outcome === undefined)
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', `the broker runs Apache Kafka, which lacks ${feature}`)
  if (outcome.failure === 'ERR_CLOSED') throw new MoldauError('ERR_DISCONNECTED', outcome.message)
  return outcome
}
