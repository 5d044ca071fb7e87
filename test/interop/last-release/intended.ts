// The results in which this version differs on purpose from the last release. Each entry must match a difference, so the
// list is empty after a release. A safer default or another break needs an upgrade step in CHANGELOG.md as well.

interface Intended {
  /** Matches `SCENARIO > STEP > PATH: EARLIER -> LATER` or `... PATH: added [ELEMENTS]`, as a failed check prints it. */
  readonly lines: RegExp
  /** A `break` changes what the manual of the last release describes, because users gain from it. */
  readonly kind: 'correction' | 'safe default' | 'break' | 'addition'
  readonly reason: string
}

export const INTENDED: readonly Intended[] = [
  {
    lines: /^late > .*(--from T\+120 --to T\+60|from=T\+120&to=T\+60) > /,
    kind: 'safe default',
    reason: 'a range that ends before it begins is refused'
  },
  {
    lines: /^deletions > consume deletions --from 0 --exit > (code: 0 -> 1|stderrLines: 1 -> 2)$/,
    kind: 'safe default',
    reason: 'an export that lacks deleted records fails'
  },
  {
    lines: /^rewind > group describe rewind -o json > \S+\.deadLetters\.(topic|pending): null -> /,
    kind: 'safe default',
    reason: 'a queue has dead letters'
  },
  {
    lines: /^letters > config get topic:dlq\.letters -o json > stdout: added \[\{"name":"cleanup\.policy"/,
    kind: 'safe default',
    reason: 'a dead-letter topic does not inherit compaction'
  },
  {
    lines: /^letters > group redrive letters.* > stdout(\.notes)?: \[.*"Every other group that reads letters .* -> /,
    kind: 'safe default',
    reason: 'a redrive that would reach another group is refused, so no note warns of it'
  },
  {
    lines: /^handlers > failInHandler > \[0\]: "ERR_JOB_DISCARDED: .* -> "ERR_JOB_DISCARDED: /,
    kind: 'correction',
    reason: 'the warning about a discarded job says that dead letters are turned off'
  },
  {
    lines: /^(records > topic alter|deletions > config set) .*retention\.ms=\d+ > stdout\[0\]: .* \(1[dh]\)/,
    kind: 'addition',
    reason: 'a changed amount is shown with its unit'
  },
  {
    lines: /^deletions > config set topic:deletions retention\.ms=\d+ > stderrLines: 0 -> 1$/,
    kind: 'safe default',
    reason: 'a change of retention names the records that it deletes'
  }
]
