// Makes sure that only one cluster writes under a prefix, without conditional writes. An attempt writes a claim and then
// lists all claims, so of two attempts at least one sees the other and withdraws. The attempt has succeeded when the
// cluster's entry names its claim. Every broker must find that one claim, which shows that all use the same store.

import { MoldauError } from '../../../../protocol/failure.ts'
import { tieredTopics } from '../../../../replication/controller/object-store/tiering-checks.ts'
import type { MetadataCache } from '../../../../replication/metadata/metadata-cache.ts'
import { HISTORY, isRestoring, lastSnapshotNumber, OF_CLUSTER } from '../../../../replication/metadata/store-state.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import { namesIn } from '../../../../storage/remote/listings.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { Clock, Random } from '../../../runtime/clock.ts'
import { deleteFromStore } from '../deletion.ts'
import type { StoreState } from '../ports.ts'
import {
  type Claim,
  claimName,
  inheritedClaimOf,
  OWNER,
  OWNERS,
  type Owner,
  ownerOf,
  parseClaim,
  rivalsAmong,
  type Standing,
  sparesAmong,
  standingOf
} from './claims.ts'
import { advanced, isKnown, markName, PROGRESS, type ProgressMark, parseMark, progressOf } from './progress.ts'
import { firstFaultOfCopy, hasClusterData } from './store-checks.ts'

export interface OwnershipParts {
  readonly metadata: Pick<MetadataCache, 'image'>
  readonly state: StoreState
  readonly clock: Pick<Clock, 'after'>
  readonly random: Random
}

const ATTEMPTS = 8
const MARKS_MAX = 8
const PAUSE_MS_MAX = 200
const CLAIM_TEXT = Buffer.from('A cluster of moldau writes under this prefix. Do not delete this object.\n')

/** The store answers, but is not this cluster's. */
export class NotOwner extends MoldauError {
  readonly standing: Standing

  constructor(standing: Standing, message: string) {
    super('ERR_REMOTE_STORE', message)
    this.standing = standing
  }
}

/** Of one broker for one place. */
export class Ownership {
  readonly #o: OwnershipParts
  readonly #store: ObjectStore
  readonly #place: string
  /** Brokers that name different places would otherwise move the claim back and forth. */
  #mayMove = true
  /** This cluster's marks in the last listing. */
  #knownMarks: readonly ProgressMark[] = []

  constructor(parts: OwnershipParts, store: ObjectStore, place: string) {
    this.#o = parts
    this.#store = store
    this.#place = place
  }

  /** Resolves if a listing that began after the call shows the prefix as this cluster's. Claims it if that loses
   *  nothing. */
  confirm(): Promise<void> {
    return this.#repeat(async (owner, claims, marks) => {
      const wanted = this.#checkMarks(inheritedClaimOf(owner) ?? owner, marks).then(() =>
        this.generationToClaim(owner, claims)
      )
      const generation = await wanted.catch(async error => {
        if (error instanceof NotOwner) await this.#o.state.catchUp()
        if (this.#owner.sequence !== owner.sequence) return 'outdated' as const
        // During a restore, a spare claim may be that of its take-over.
        const isForeign = error instanceof NotOwner && error.standing === 'foreign'
        if (isForeign && !isRestoring(this.#o.metadata.image)) await this.#withdraw(owner, claims)
        throw error
      })
      if (generation === null || generation === 'outdated') return generation === null
      await this.#attempt(owner, generation)
      return false
    })
  }

  /** For a restore: claims the generation after the highest one, unless the prefix is this cluster's. */
  async takeOver(): Promise<void> {
    await this.#beginHistory()
    await this.#repeat(async (owner, claims) => {
      if (standingOf(claims, owner) === 'owned') return true
      await this.#attempt(owner, Math.max(0, ...rivalsAmong(claims, owner, 0).map(each => each.generation)) + 1)
      return false
    })
  }

  /** Without a history, this cluster's leaders would delete objects that the backup snapshots of the former owner need. */
  async #beginHistory(): Promise<void> {
    const { metadata, state } = this.#o
    if (lastSnapshotNumber(metadata.image) > 0) return
    const entry = { resource: OF_CLUSTER, name: HISTORY, value: JSON.stringify({ sequence: 1 }) }
    await state.commit({ ...entry, expectedSequence: 0, leaderEpoch: -1 })
    if (lastSnapshotNumber(metadata.image) === 0)
      throw new MoldauError(
        'ERR_REQUEST_FAILED',
        'the controller has rejected the start of the backup history; try again'
      )
  }

  /** Takes the prefix back from a restored cluster or a clone. A new writer makes a clone a rival. */
  async claimAgain(acceptsLosses: boolean): Promise<void> {
    const fault = acceptsLosses ? null : await firstFaultOfCopy(this.#store, this.#o.metadata.image)
    if (fault !== null)
      throw new MoldauError(
        'ERR_REMOTE_CORRUPT',
        `${fault}, and a tiered topic needs it; put it back, or add --accept-losses`
      )
    // A repeated command keeps the new writer, or a late claim of the failed attempt would be a rival.
    const owner = this.#owner
    if (owner.writer === parseClaim(owner.claim ?? '')?.writer)
      await this.#commit(owner, { writer: newObjectId(this.#o.random) })
    await this.takeOver()
  }

  /** To be called after `confirm`. */
  async markProgress(): Promise<void> {
    const { metadata, state, random } = this.#o
    const { writer } = this.#owner
    const earlier = this.#knownMarks
    const from = progressOf(metadata.image)
    const next = advanced(from, newObjectId(random))
    const entry = { resource: OF_CLUSTER, name: PROGRESS, value: JSON.stringify(next) }
    if (!(await state.commit({ ...entry, expectedSequence: from.sequence, leaderEpoch: -1 })))
      throw new MoldauError('ERR_REQUEST_FAILED', 'another broker has marked the progress meanwhile')
    await this.#store.put(`${OWNERS}/${markName(writer, next)}`, [CLAIM_TEXT])
    // Deleting a few at once saves requests.
    if (earlier.length >= MARKS_MAX)
      await deleteFromStore(
        this.#store,
        earlier.map(each => `${OWNERS}/${each.name}`),
        { kind: 'no-data' }
      )
  }

  async claims(): Promise<Claim[]> {
    return (await this.#list()).claims
  }

  async #list(): Promise<{ claims: Claim[]; marks: ProgressMark[] }> {
    const { objects } = await namesIn(this.#store, `${OWNERS}/`)
    return {
      claims: objects.flatMap(name => parseClaim(name) ?? []),
      marks: objects.flatMap(name => parseMark(name) ?? [])
    }
  }

  async #checkMarks({ writer }: Pick<Owner, 'writer'>, marks: readonly ProgressMark[]): Promise<void> {
    const { metadata, state } = this.#o
    const own = marks.filter(each => each.writer === writer)
    const areKnown = (): boolean => own.every(each => isKnown(each, progressOf(metadata.image)))
    if (!areKnown()) await state.catchUp()
    if (areKnown()) {
      this.#knownMarks = own
      return
    }
    const cause = 'this cluster has started on older disks, or a clone of it writes there'
    const choice =
      "to get the later state, run moldau restore in an empty cluster; give a clone another store; to continue from this cluster's state, run moldau store claim"
    throw new NotOwner(
      'ahead',
      `${this.#store.url} is ahead of this cluster, which neither writes nor deletes there: ${cause}; ${choice}`
    )
  }

  /** Null if the claim that exists will do. Throws NotOwner. Writes nothing. */
  async generationToClaim(owner: Owner, claims: readonly Claim[], indexesMax?: number): Promise<number | null> {
    const inherited = inheritedClaimOf(owner)
    if (inherited !== null) {
      // The next generation shuts out the former voters, provided that the prefix is still theirs.
      const earlier = claims.filter(each => each.writer !== owner.writer)
      const former = { ...owner, writer: inherited.writer, inheritedClaim: '' }
      return ((await this.generationToClaim(former, earlier, indexesMax)) ?? inherited.generation) + 1
    }
    const standing = standingOf(claims, owner)
    const { url } = this.#store
    if (standing === 'taken over')
      throw new NotOwner(
        standing,
        `${url} was taken over by a cluster that was restored from it, or recovered without this node; this cluster has stopped writing there; if that was a mistake, stop the other one and run moldau store claim`
      )
    if (standing === 'shared') {
      const choice =
        'restore that cluster with moldau restore, or use another prefix; moldau store claim discards its backup'
      throw new NotOwner(
        standing,
        `${url} also has the claim of another cluster, so this one neither writes nor deletes there; ${choice}`
      )
    }
    if (standing === 'foreign') {
      const choice = 'use another prefix, or bring that cluster back into an empty one with moldau restore'
      throw new NotOwner(standing, `${url} belongs to another cluster; ${choice}`)
    }
    const moves = this.#mayMove && owner.place !== this.#place
    if (standing === 'unclaimed') {
      const mayBegin = owner.claim === null || (moves && tieredTopics(this.#o.metadata.image).length === 0)
      if (!mayBegin) throw this.unclaimed(owner)
      // The sweeps of a new owner would delete what a cluster has left, such as in a copy that lacks the claims.
      if (claims.length > 0 || !(await hasClusterData(this.#store))) return 1
      const choice = 'use an empty prefix, or bring that cluster back into an empty one with moldau restore'
      throw new NotOwner('foreign', `${url} has no owner, but the objects of another cluster; ${choice}`)
    }
    if (!moves) return null
    // This may be a copy. A new claim makes the original invalid for the brokers that still name it.
    const fault = await firstFaultOfCopy(this.#store, this.#o.metadata.image, indexesMax)
    if (fault === null) return parseClaim(owner.claim!)!.generation
    const advice = 'stop the uploads with remote.log.copy.disable=true, and copy the rest'
    throw new NotOwner(standing, `${url} is an incomplete copy of ${owner.place}: ${fault}; ${advice}`)
  }

  unclaimed({ claim, place }: Owner): NotOwner {
    const why =
      place === this.#place
        ? `lacks this cluster's claim ${OWNERS}/${claim}: it was emptied, or the brokers reach different stores under this name; to start over, use another prefix`
        : `is not this cluster's store, which is ${place}; name that one on all brokers, or copy all its objects first`
    return new NotOwner('unclaimed', `${this.#place} ${why}`)
  }

  get #owner(): Owner {
    return ownerOf(this.#o.metadata.image)
  }

  /** `step` returns true if the prefix is this cluster's. */
  async #repeat(
    step: (owner: Owner, claims: readonly Claim[], marks: readonly ProgressMark[]) => Promise<boolean>
  ): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const owner = this.#owner
      const { claims, marks } = await this.#list()
      if (!(await step(owner, claims, marks))) continue
      this.#mayMove = false
      // What is left stays harmless until the next listing.
      return await this.#deleteSpares(owner, claims).catch(() => {})
    }
    throw new MoldauError('ERR_REMOTE_STORE', `${this.#store.url} is being claimed by another cluster too`)
  }

  async #attempt(found: Owner, generation: number): Promise<void> {
    const { random, clock } = this.#o
    const owner = found.writer === '' ? { ...found, sequence: found.sequence + 1, writer: newObjectId(random) } : found
    if (owner !== found && !(await this.#commit(found, owner))) return
    const name = claimName(generation, owner, newObjectId(random))
    await this.#store.put(`${OWNERS}/${name}`, [CLAIM_TEXT])
    const claims = await this.claims()
    if (!claims.some(each => each.name === name)) {
      // Another broker of this cluster may have been quicker, and deleted it.
      await this.#o.state.catchUp()
      if (this.#owner.sequence !== owner.sequence) return
      throw new MoldauError('ERR_REMOTE_STORE', `${this.#store.url} does not list the claim that was just written`)
    }
    if (rivalsAmong(claims, owner, generation).length === 0) {
      await this.#commit(owner, {
        claim: name,
        place: this.#place,
        ...(owner.claim === null && { coversAllTopics: true })
      })
      return
    }
    await this.#withdraw(owner, claims)
    await pause(clock, random.below(PAUSE_MS_MAX))
  }

  /** Changes the entry first, so that no other broker of this cluster succeeds with a claim that is deleted. */
  async #withdraw(owner: Owner, claims: readonly Claim[]): Promise<void> {
    if (sparesAmong(claims, owner).some(each => each.sequence === owner.sequence)) await this.#commit(owner, {})
    await this.#deleteSpares(this.#owner, claims)
  }

  async #deleteSpares(owner: Owner, claims: readonly Claim[]): Promise<void> {
    const outdated = sparesAmong(claims, owner).filter(each => each.sequence < owner.sequence)
    const keys = outdated.map(each => `${OWNERS}/${each.name}`)
    await deleteFromStore(this.#store, keys, { kind: 'no-data' })
  }

  #commit(from: Owner, change: Partial<Owner>): Promise<boolean> {
    const value = JSON.stringify({ ...from, ...change, sequence: from.sequence + 1 })
    const entry = { resource: OF_CLUSTER, name: OWNER, value }
    return this.#o.state.commit({ ...entry, expectedSequence: from.sequence, leaderEpoch: -1 })
  }
}
