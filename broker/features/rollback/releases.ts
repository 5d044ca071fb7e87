// The order of releases, and the form of the findings about a rollback.

/** Compares two versions of the form 0.4.0. */
export function isBefore(version: string, other: string): boolean {
  const sortable = (text: string): string => text.replace(/\d+/g, number => number.padStart(6, '0'))
  return sortable(version) < sortable(other)
}

export interface RollbackFinding {
  /** Only with nothing but notes is a rollback safe. */
  readonly level: 'blocker' | 'unchecked' | 'note'
  readonly text: string
  readonly advice?: string
  /** The topic or group that the finding names, which the caller must be allowed to describe. */
  readonly subject?: { readonly kind: 'topic' | 'group'; readonly name: string }
  /** The parts of `moldau` commands. Only the client knows how its shell quotes them. */
  readonly commands?: readonly (readonly [words: string, names?: readonly string[], flags?: readonly string[]])[]
}
