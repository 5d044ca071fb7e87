// The claims with which clusters mark a prefix as theirs, and the cluster's entry that names its own. A claim is an object
// `owners/GENERATION-WRITER.SEQUENCE.TOKEN`. It counts for its cluster only while the entry names it, and against every
// other cluster as long as it exists.

import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import type { MetadataRecord } from '../../../../replication/metadata/records.ts'
import { OF_CLUSTER } from '../../../../replication/metadata/store-state.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import type { Random } from '../../../runtime/clock.ts'

export const OWNERS = 'owners'
export const OWNER = 'owner'

export interface Owner {
  readonly sequence: number
  /** Random, because cluster ids are copied between clusters. Empty before the first attempt to claim. */
  readonly writer: string
  /** The name of the valid claim; null before one has succeeded. */
  readonly claim: string | null
  /** Where that claim was made. */
  readonly place: string | null
  /** Absent if moldau 0.3.0 has made the first claim. That release backed up only tiered and compacted topics. */
  readonly coversAllTopics?: boolean
  /** The claim at the last recovery from a lost majority. The former voters hold it too, so it has to be replaced. */
  readonly inheritedClaim?: string
}

export interface Claim {
  readonly name: string
  /** 1, and one more with each restore. */
  readonly generation: number
  readonly writer: string
  /** Of the entry from which the attempt began. Once the entry has changed, the attempt cannot succeed any more. */
  readonly sequence: number
}

const ownerEntry = STORE_STATE.entry<Owner>(OF_CLUSTER, OWNER)
const NO_OWNER: Owner = { sequence: 0, writer: '', claim: null, place: null }

export function ownerOf(image: MetadataImage): Owner {
  return ownerEntry.read(image) ?? NO_OWNER
}

/** Gives a cluster that is recovered from a lost majority a writer of its own. */
export function recoveredOwnerRecords(image: MetadataImage, random: Random): MetadataRecord[] {
  const owner = ownerOf(image)
  if (owner.claim === null) return []
  const next: Owner = {
    ...owner,
    sequence: owner.sequence + 1,
    writer: newObjectId(random),
    inheritedClaim: owner.claim
  }
  return [ownerEntry.record(image, next)]
}

/** Null unless a recovered cluster has yet to make its own claim. */
export function inheritedClaimOf({ claim, inheritedClaim }: Owner): Claim | null {
  return claim === inheritedClaim ? parseClaim(claim) : null
}

export function claimName(generation: number, { writer, sequence }: Owner, token: string): string {
  return `${generation}-${writer}.${sequence}.${token}`
}

/** Null for a file that is no claim, such as one that a file manager has left. */
export function parseClaim(name: string): Claim | null {
  const [, generation, writer, sequence = 0] = /^(\d{1,9})-([\w-]+)(?:\.(\d+)\.\w+)?$/.exec(name) ?? []
  return writer === undefined ? null : { name, generation: Number(generation), writer, sequence: Number(sequence) }
}

/** The claims of other clusters from this generation on. */
export function rivalsAmong(claims: readonly Claim[], owner: Owner, generation: number): Claim[] {
  return claims.filter(each => each.writer !== owner.writer && each.generation >= generation)
}

/** `ahead` is found by the marks of progress.ts. */
export type Standing = 'owned' | 'shared' | 'ahead' | 'taken over' | 'foreign' | 'unclaimed'

/** A rival of the same generation is an attempt that is about to withdraw, or has come with the objects of another cluster
 *  that somebody has copied here. */
export function standingOf(claims: readonly Claim[], owner: Owner): Standing {
  const own = claims.find(each => each.name === owner.claim)
  if (own !== undefined) {
    if (rivalsAmong(claims, owner, own.generation + 1).length > 0) return 'taken over'
    return rivalsAmong(claims, owner, own.generation).length > 0 ? 'shared' : 'owned'
  }
  return rivalsAmong(claims, owner, 0).length > 0 ? 'foreign' : 'unclaimed'
}

/** This cluster's claims that are not valid. Those of the entry's sequence may still become valid. */
export function sparesAmong(claims: readonly Claim[], owner: Owner): Claim[] {
  return claims.filter(each => each.writer === owner.writer && each.name !== owner.claim)
}
