// The results in which this version differs on purpose from the last release. Each entry must match a difference, so the
// list is empty after a release. A safer default or another break needs an upgrade step in CHANGELOG.md as well.

interface Intended {
  /** Matches `SCENARIO > STEP > PATH: EARLIER -> LATER` or `... PATH: added [ELEMENTS]`, as a failed check prints it. */
  readonly lines: RegExp
  /** A `break` changes what the manual of the last release describes, because users gain from it. */
  readonly kind: 'correction' | 'safe default' | 'break' | 'addition'
  readonly reason: string
}

export const INTENDED: readonly Intended[] = []
