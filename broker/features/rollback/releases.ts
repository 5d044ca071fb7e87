// The releases to which a cluster can be rolled back, and the form of the findings about a rollback.

/** Oldest first. */
export const RELEASES = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0'] as const
export type Release = (typeof RELEASES)[number]

export const isRelease = (text: string): text is Release => RELEASES.some(each => each === text)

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
