// The voters of the metadata quorum, and their history in the log (KIP-853). At kraft.version 0 the settings name the
// voters, and a node id identifies a voter. At kraft.version 1 the log names the voters, and a voter is a node id
// together with a directory id. So a node with a new disk counts as a different node, and is no longer a voter.
// Invariant: a voter set takes effect when it is appended, not when it is committed, and the previous set applies again
// if a truncation removes the new set.
import { LOST_DIRECTORY } from '../../protocol/constants.ts'
import { type BrokerId, type Offset, type Uuid, ZERO_UUID } from '../../protocol/types.ts'

export const KRAFT_VERSION = 'kraft.version'
export const KRAFT_VERSIONS = { minSupportedVersion: 0, maxSupportedVersion: 1 }

/** The directory id of a voter that was down when kraft.version was raised, and whose real id was unknown. No directory
 *  has this id. So the entry counts towards the size of the quorum, but no node votes or acknowledges records under it.
 *  ZERO_UUID cannot serve this purpose, because it matches every directory, and RemoveRaftVoter refuses it. */
export const PLACEHOLDER_DIRECTORY = LOST_DIRECTORY

export interface ReplicaKey {
  readonly nodeId: BrokerId
  /** The id of the directory with the metadata log; ZERO_UUID if it is unknown. */
  readonly directoryId: Uuid
}

export interface VoterEndpoint {
  /** The name of a controller listener. */
  readonly name: string
  readonly host: string
  readonly port: number
}

export interface Voter extends ReplicaKey {
  readonly endpoints: readonly VoterEndpoint[]
  readonly kraftVersions: Readonly<typeof KRAFT_VERSIONS>
}

export interface VoterSet {
  readonly kraftVersion: 0 | 1
  /** Empty if this node knows only bootstrap addresses and has not learned the voters yet. */
  readonly voters: readonly Voter[]
  /** The previous voter set. Empty if this set was not read from the log. */
  readonly previous: readonly Voter[]
  /** The end offset of the batch or snapshot that contains the set. 0 if the set comes from the settings or from
   *  formatting. */
  readonly endOffset: Offset
}

export function voterOf(nodeId: BrokerId, directoryId: Uuid, endpoints: readonly VoterEndpoint[]): Voter {
  const plain = endpoints.map(({ name, host, port }) => ({ name, host, port }))
  return { nodeId, directoryId, endpoints: plain, kraftVersions: KRAFT_VERSIONS }
}

export function staticVoters(voters: readonly Voter[]): VoterSet {
  return { kraftVersion: 0, voters, previous: [], endOffset: 0 }
}

export function dynamicVoters(voters: readonly Voter[], endOffset: Offset): VoterSet {
  return { kraftVersion: 1, voters, previous: [], endOffset }
}

/** Whether a directory id matches the expected one. An expected ZERO_UUID matches any id. */
export function isDirectory(expected: Uuid, directoryId: Uuid): boolean {
  return expected === ZERO_UUID || expected === directoryId
}

export function findVoter(voters: readonly Voter[], { nodeId, directoryId }: ReplicaKey): Voter | undefined {
  return voters.find(voter => voter.nodeId === nodeId && isDirectory(voter.directoryId, directoryId))
}

/** The entry that a node may update: its own entry, or the placeholder with its node id. */
export function findEntry(voters: readonly Voter[], key: ReplicaKey): Voter | undefined {
  return findVoter(voters, key) ?? findVoter(voters, { nodeId: key.nodeId, directoryId: PLACEHOLDER_DIRECTORY })
}

export function isOnlyVoter({ voters }: VoterSet, key: ReplicaKey): boolean {
  return voters.length === 1 && findVoter(voters, key) !== undefined
}

/** Whether two entries of a voter have the same directory id, addresses and supported versions. */
export function isSameEntry(left: Voter, right: Voter): boolean {
  const textOf = ({ directoryId, endpoints, kraftVersions }: Voter): string => {
    const addresses = endpoints.map(({ name, host, port }) => `${name}://${host}:${port}`).sort()
    return [directoryId, ...addresses, kraftVersions.minSupportedVersion, kraftVersions.maxSupportedVersion].join()
  }
  return textOf(left) === textOf(right)
}

export class VoterHistory {
  /** Oldest first. No truncation can remove the first set. */
  #sets: VoterSet[]

  constructor(first: VoterSet) {
    this.#sets = [first]
  }

  get latest(): VoterSet {
    return this.#sets.at(-1)!
  }

  /** The voter set in effect at this log end offset. */
  at(endOffset: Offset): VoterSet {
    return this.#sets[this.#indexAt(endOffset)]!
  }

  append(voters: readonly Voter[], endOffset: Offset): void {
    this.#sets.push({ ...dynamicVoters(voters, endOffset), previous: this.latest.voters })
  }

  /** Called before the log has a voter set, if the settings turn out not to name the voters. */
  forgetConfigured(): void {
    this.#sets = [staticVoters([])]
  }

  truncateTo(endOffset: Offset): void {
    this.#sets.length = this.#indexAt(endOffset) + 1
  }

  /** Drops the voter sets that are older than the latest committed one. */
  commit(highWatermark: Offset): void {
    this.#sets.splice(0, this.#indexAt(highWatermark))
  }

  /** Called when a snapshot has replaced the log. `voters` is null for a snapshot of kraft.version 0. */
  restart(voters: readonly Voter[] | null, endOffset: Offset): void {
    this.#sets = [voters === null ? this.at(0) : dynamicVoters(voters, endOffset)]
  }

  #indexAt(endOffset: Offset): number {
    return this.#sets.findLastIndex((set, index) => index === 0 || set.endOffset <= endOffset)
  }
}
