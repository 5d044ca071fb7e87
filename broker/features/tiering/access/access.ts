// The broker's way to its object store. It follows the settings, and tries new ones before they are accepted.

import { INTERNAL_TOPICS } from '../../../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { tieredTopics } from '../../../../replication/controller/object-store/tiering-checks.ts'
import type { MetadataImage } from '../../../../replication/metadata/image.ts'
import type { MetadataCache } from '../../../../replication/metadata/metadata-cache.ts'
import { kafkaNodes } from '../../../../replication/metadata/programs.ts'
import type { Files } from '../../../../storage/files/files.ts'
import { newObjectId } from '../../../../storage/remote/keys.ts'
import { urlOf } from '../../../../storage/store/address.ts'
import type { ObjectStore } from '../../../../storage/store/store.ts'
import type { BrokerConfig } from '../../../config/config.ts'
import { storeDirectoryRefusal } from '../../../config/directories.ts'
import type { StoreAccess } from '../ports.ts'
import { type Claim, OWNERS, ownerOf, parseClaim } from './claims.ts'
import { NotOwner, Ownership } from './ownership.ts'
import { probe } from './store-checks.ts'
import { isStoreSetting, namedStore, placeOf, STORE, type StoreSettings, storeSettingsOf } from './store-settings.ts'
import { type StoreFailure, UsedStore, type UsedStoreParts } from './used-store.ts'
import { RequestCounts } from './watched-store.ts'

export interface AccessOptions extends Omit<UsedStoreParts, 'counts' | 'probe'> {
  readonly nodeId: number
  readonly metadata: Pick<MetadataCache, 'image' | 'onChange'>
  readonly files: Pick<Files, 'readFile' | 'skipsSyncs'>
  /** Replaces the store that the settings name. */
  readonly store: ObjectStore | null
}

export interface StoreHealth {
  readonly place: string
  /** Null while the store works, and before its first check has ended. */
  readonly failure: StoreFailure | null
}

/** How long an admin request waits for the store. Clients give up after 30 s. */
const ADMIN_WAIT_MS = 10_000
/** More would outlast the request. All are read before a copy of the store is claimed. */
const ADMIN_INDEXES_MAX = 2000

export class Access implements StoreAccess {
  readonly requests = new RequestCounts()
  readonly #o: AccessOptions
  /** The names of this broker's probes that are under way. */
  readonly #probes = new Set<string>()
  #used: UsedStore | null = null
  #stage: 'starting' | 'running' | 'closed' = 'starting'

  constructor(o: AccessOptions) {
    this.#o = o
    o.config.onChange(changed => {
      if ([...changed].some(isStoreSetting)) this.#follow()
    })
    o.metadata.onChange(() => {
      if (this.#stage === 'running') this.#used?.followClaim()
    })
  }

  get isNamed(): boolean {
    return this.#o.config.get(STORE) !== ''
  }

  get claim(): Claim | null {
    return parseClaim(ownerOf(this.#o.metadata.image).claim ?? '')
  }

  /** Null without a store. */
  get health(): StoreHealth | null {
    return this.#used && { place: this.#used.place, failure: this.#used.trouble }
  }

  /** Called when the broker has started. Does not wait for the store. */
  start(): void {
    this.#stage = 'running'
    if (this.isNamed) void this.#current().check()
  }

  async open(): Promise<ObjectStore> {
    return this.#current().store
  }

  async openForWriting(): Promise<ObjectStore> {
    const used = this.#current()
    if (!used.isConfirmed) await used.confirm()
    return used.store
  }

  async confirmOwner(): Promise<void> {
    await this.#current().confirm()
  }

  async takeOver(): Promise<void> {
    await this.#current().takeOver()
  }

  async markProgress(): Promise<void> {
    await this.#current().markProgress()
  }

  /** For `moldau store claim`. Resolves with false if the store is this cluster's already. */
  async claimAgain(acceptsLosses: boolean): Promise<boolean> {
    return await this.#current().claimAgain(acceptsLosses)
  }

  isOwn(url: string): boolean {
    const named = namedStore(this.#o.config)
    return named !== null && placeOf(named.address) === placeOf(storeSettingsOf(this.#o.config, url).address)
  }

  async openOther(url: string): Promise<ObjectStore> {
    return this.isOwn(url) ? await this.open() : await this.#openReal(storeSettingsOf(this.#o.config, url), false)
  }

  /** Brings `health` up to date if it is older than `ageMs`. Resolves with false if that takes longer than `waitMs`. */
  refresh(ageMs: number, waitMs: number): Promise<boolean> {
    const checked = this.#stage === 'running' ? this.#used?.check(ageMs) : undefined
    return checked
      ? this.#within(
          waitMs,
          checked.then(() => true),
          false
        )
      : Promise.resolve(true)
  }

  /** Why no further topic should be tiered, or null. A store that has worked with these settings is only down, and that
   *  passes. */
  tieringRefusal(): Promise<string | null> | null {
    const used = this.#used
    if (used === null || (used.hasWorked && used.isConfirmed)) return null
    return this.refresh(0, ADMIN_WAIT_MS).then(hasEnded => {
      const why = used.failure?.message ?? (hasEnded ? null : `${used.place}: no response within ${ADMIN_WAIT_MS} ms`)
      return why === null ? null : `remote.storage.enable=true: ${why}`
    })
  }

  /** Why the broker could not use the store of `changed`, or null. Tries it with a real write and read. */
  async settingsRefusal(changed: BrokerConfig): Promise<string | null> {
    const settings = namedStore(changed)
    if (settings === null || JSON.stringify(settings) === JSON.stringify(namedStore(this.#o.config))) return null
    const misplaced = storeDirectoryRefusal(changed)
    if (misplaced !== null) return misplaced
    let store: ObjectStore | null = null
    try {
      store = await this.#openClient({ ...settings, timeoutMs: Math.min(settings.timeoutMs, ADMIN_WAIT_MS) })
      const ownership = new Ownership(this.#o, store, placeOf(settings.address))
      const owner = ownerOf(this.#o.metadata.image)
      await ownership.generationToClaim(owner, await ownership.claims(), ADMIN_INDEXES_MAX)
      await this.#probe(store)
      return null
    } catch (error) {
      if (!isFailure(error)) throw error
      return error instanceof NotOwner && error.standing === 'foreign' && this.#isEmpty() ? null : error.message
    } finally {
      if (store !== this.#o.store) store?.close()
    }
  }

  close(): void {
    this.#stage = 'closed'
    this.#used?.end(new MoldauError('ERR_CLOSED', 'the broker is stopping'))
    this.#o.store?.close()
  }

  /** Such a cluster may be given another one's prefix, in order to be restored from it. */
  #isEmpty(): boolean {
    const schemas = this.#o.config.get('moldau.schema.registry.topic')
    return [...this.#o.metadata.image.topicsByName.keys()].every(name => INTERNAL_TOPICS.has(name) || name === schemas)
  }

  #current(): UsedStore {
    if (this.#stage === 'closed') throw new MoldauError('ERR_CLOSED', 'the broker is stopping')
    if (this.#used !== null) return this.#used
    const settings = namedStore(this.#o.config)
    if (settings === null)
      throw new MoldauError('ERR_REMOTE_STORE', `${STORE} specifies no object store on broker ${this.#o.nodeId}`)
    const parts = { ...this.#o, counts: this.requests, probe: (store: ObjectStore) => this.#probe(store) }
    const url = this.#o.store?.url ?? urlOf(settings.address)
    this.#used = new UsedStore(parts, url, placeOf(settings.address), () => this.#openClient(settings))
    return this.#used
  }

  #follow(): void {
    const settings = namedStore(this.#o.config)
    if (settings !== null && this.#used?.place === placeOf(settings.address)) {
      this.#used.store.replaceClient(() => this.#openClient(settings))
    } else {
      this.#used?.end(new MoldauError('ERR_REMOTE_STORE', `${STORE} has changed`))
      this.#used = null
    }
    if (this.#stage === 'running') this.start()
  }

  async #openClient(settings: StoreSettings): Promise<ObjectStore> {
    return this.#o.store ?? (await this.#openReal(settings, true))
  }

  async #openReal(settings: StoreSettings, isForCluster: boolean): Promise<ObjectStore> {
    const { openStore } = await import('./open-store.ts')
    const { clock, random, files, metadata } = this.#o
    const knownFolder = (): string | null => {
      const { claim, place } = ownerOf(metadata.image)
      return isForCluster && claim !== null && place === placeOf(settings.address) ? OWNERS : null
    }
    return await openStore(settings, { clock, random, files, knownFolder, onRetry: () => this.requests.retries++ })
  }

  async #probe(store: ObjectStore): Promise<void> {
    const { nodeId, random, metadata } = this.#o
    const name = `${nodeId}-${newObjectId(random)}`
    const isInUse = (other: string): boolean => {
      const broker = Number.parseInt(other, 10)
      return broker === nodeId ? this.#probes.has(other) : metadata.image.brokers.has(broker)
    }
    this.#probes.add(name)
    await probe(store, name, isInUse).finally(() => this.#probes.delete(name))
  }

  #within<T>(ms: number, work: Promise<T>, otherwise: T): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.#o.clock.after(ms, () => resolve(otherwise))
      work.finally(() => timer.cancel()).then(resolve, reject)
    })
  }
}

/** For a cluster with tiered topics. moldau has claimed a store before it tiers a topic. */
export function isTieredByKafka(image: MetadataImage): boolean {
  return ownerOf(image).claim === null && kafkaNodes(image, []).length > 0
}

/** As in Kafka, a broker without tiered storage does not start in a cluster with tiered topics. Throws ERR_CONFIG. */
export function checkTieredTopics(config: BrokerConfig, image: MetadataImage): void {
  const [topic] = tieredTopics(image)
  if (topic === undefined) return
  if (isTieredByKafka(image))
    throw new MoldauError(
      'ERR_CONFIG',
      `the topic ${topic} is tiered, and moldau cannot read what Kafka's plug-in has stored`
    )
  if (config.get('remote.log.storage.system.enable') && config.get(STORE) !== '') return
  const why = config.refusesTiering ? 'remote.log.storage.system.enable is false' : `${STORE} is not set`
  const { place } = ownerOf(image)
  const where = place === null ? '' : `; the cluster's store is ${place}`
  throw new MoldauError('ERR_CONFIG', `the topic ${topic} is tiered, but ${why} on this broker${where}`)
}
