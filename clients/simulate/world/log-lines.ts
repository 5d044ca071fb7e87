// Checks the brokers' log lines for bugs. A bug in a request handler only causes an error code, and a bug in a
// background loop only causes a retry. So clients and other brokers may not notice the bug.
import type { LogLine } from './node.ts'
import { Violation } from './violation.ts'

/** If one of these log events contains an error, it indicates a bug, unless a failing disk has caused the error. */
const UNFORESEEN = new Set([
  'request-failed',
  'metadata-change-failed',
  'metadata-snapshot-failed',
  'metadata-quorum-failed',
  'coordinator-log-not-loaded',
  'accept-failed'
])
/** Error codes caused by a disk. */
export const OF_DISKS: ReadonlySet<string> = new Set([
  'ERR_STORAGE',
  'ERR_NO_SPACE',
  'ERR_LOG_CORRUPT',
  'ERR_LOG_OFFLINE'
])

/** Returns a violation if the log line indicates a bug, and otherwise null. A stack trace always indicates a bug,
 *  because brokers write no stack trace for expected errors. */
export function wrongIn(line: LogLine): Violation | null {
  for (const error of [line.fields.err, line.fields.error]) {
    const { code = '', message, stack } = errorIn(error)
    if (stack !== undefined) return wrong(line, stack)
    // The node then exits, and the run judges whether it had a reason to.
    if (line.msg === 'metadata-quorum-failed' && code === 'ERR_WRONG_DIRECTORY') continue
    if (UNFORESEEN.has(line.msg) && message !== undefined && !OF_DISKS.has(code))
      return wrong(line, `${code}: ${message}`)
  }
  return null
}

function wrong({ nodeId, msg, fields }: LogLine, what: string): Violation {
  const { err: _, error: __, ...rest } = fields
  return new Violation('healthy-broker', `node ${nodeId} logged ${msg} ${JSON.stringify(rest)}: ${what}`)
}

function errorIn(error: unknown): { readonly code?: string; readonly message?: string; readonly stack?: string } {
  return typeof error === 'object' && error !== null ? error : {}
}
