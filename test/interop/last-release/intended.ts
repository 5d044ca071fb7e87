// The results in which this version differs on purpose from the last release. Each entry must match a difference, so the
// list is empty after a release. Any other change breaks programs: make it an option instead.

interface Intended {
  /** Matches `SCENARIO > STEP > PATH: EARLIER -> LATER` or `... PATH: added [ELEMENTS]`, as a failed check prints it. */
  readonly lines: RegExp
  readonly kind: 'correction' | 'addition'
  readonly reason: string
}

export const INTENDED: readonly Intended[] = [
  {
    lines: /^skip > (group seek .*earlierJobs: "kept" -> "discarded"|work > .* -> \["last#1"\])$/,
    kind: 'correction',
    reason: 'A seek that repeats nothing skips the jobs that are due, even if one of them once had a delay.'
  },
  {
    lines: /^handlers > failInHandler > .* -> .*fetch failed: refused/,
    kind: 'addition',
    reason: "A job's error text includes its causes."
  },
  {
    lines: /^releases > releaseWithReason > result: "first" -> "second"$/,
    kind: 'correction',
    reason: 'The delay was ignored if its object had another property.'
  },
  {
    lines: /^releases > postponeByZero > .*ERR_USAGE.* -> "released"$/,
    kind: 'addition',
    reason: 'A rate limiter can compute a delay of 0.'
  },
  {
    lines: /^releases > leaveLoopWithOpenJob > waitedForTimeout: true -> false$/,
    kind: 'correction',
    reason: 'Waiting for a job that nobody will settle hid the exception of the loop.'
  },
  {
    lines: /^advance > advanceTestBroker > addedAfterAdvance: .* -> \["last#1"\]$/,
    kind: 'correction',
    reason: "A delay counts from the broker's clock. After advance(), the job ran at once."
  },
  {
    lines: /^late > (consume|replay|POST) .* > (stderrLines: (0 -> 1|4 -> 5)$|body\.warnings: added .*arrived late)/,
    kind: 'addition',
    reason: 'Readers warn of late records and reversed ranges.'
  },
  {
    lines: /^letters > config get .*: added \[\{"name":"retention\.ms"[^}]*\}\]$/,
    kind: 'correction',
    reason: 'Dead letters expired before their source.'
  },
  {
    lines: /^deletions > produce .* > stderrLines: 1 -> 2$/,
    kind: 'addition',
    reason: 'An import warns of expired records.'
  },
  {
    lines: /^deletions > .*undelete.* > (stderrLines: 0 -> 2$|\w+\.(effects|notes): added .*(--keep-expired|expiry))/,
    kind: 'addition',
    reason: 'An undelete forecasts retention.'
  }
]
