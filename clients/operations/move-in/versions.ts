// Releases of Apache Kafka. No request returns the release of a node, but each has its own newest metadata.version.

/** The lowest level that a release has introduced, newest first. */
const RELEASES: readonly (readonly [level: number, release: string])[] = [
  [31, '4.4'],
  [30, '4.3'],
  [28, '4.2'],
  [26, '4.1'],
  [22, '4.0'],
  [21, '3.9'],
  [20, '3.8'],
  [15, '3.7'],
  [12, '3.6'],
  [9, '3.5'],
  [8, '3.4'],
  [4, '3.3']
]
/** The highest level of the first release in that list. */
const LAST_KNOWN_LEVEL = 33

/** 3.9: the oldest release that can be in one cluster with moldau. */
export const OLDEST_LEVEL_BESIDE = 21
/** 3.7-IV0: controllers register, and so tell which program they run. */
export const LEVEL_WITH_REGISTERED_CONTROLLERS = 15
/** 3.7-IV2: a broker may have several log directories. */
export const LEVEL_WITH_DIRECTORIES = 17

export function releaseOf(level: number): string {
  if (level > LAST_KNOWN_LEVEL) return `after ${RELEASES[0]![1]}`
  return RELEASES.find(([first]) => level >= first)?.[1] ?? 'before 3.3'
}

/** For levels of other features, a metadata.version of the first release that supports them. */
const NEEDED_LEVELS: Readonly<Record<string, readonly number[]>> = {
  'eligible.leader.replicas.version': [0, 22],
  'group.version': [0, 22],
  'transaction.version': [0, 22, 22],
  'share.version': [0, 26, 31],
  'streams.version': [0, 28]
}

/** The oldest release that can join a cluster with these levels. */
export function oldestReleaseFor(levels: ReadonlyMap<string, number>): string {
  const needed = [...levels].map(([name, level]) =>
    name === 'metadata.version' ? level : (NEEDED_LEVELS[name]?.[level] ?? 0)
  )
  return releaseOf(Math.max(OLDEST_LEVEL_BESIDE, ...needed))
}
