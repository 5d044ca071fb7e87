// Deletes the objects of deleted topics. The live broker with the lowest id does that: when a topic was deleted, when it
// takes this job over, and every moldau.remote.sweep.interval.ms for writes that the store has made late. The entries of a
// deleted topic are removed last, so they show that work is left if the broker dies (KAFKA-15313).
import type { Uuid } from '../../../protocol/types.ts'
import {
  isRestoring,
  partitionsAmong,
  resourceOf,
  STORE_RESOURCE,
  sequenceOf
} from '../../../replication/metadata/store-state.ts'
import { namesIn } from '../../../storage/remote/garbage.ts'
import { TOPICS_FOLDER } from '../../../storage/remote/keys.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
import { isFirstBroker } from '../../controller/first-broker.ts'
import { Rounds } from '../../runtime/rounds.ts'
import { deleteFromStore } from '../deletion.ts'
import type { UploadParts } from './parts.ts'

const TOPIC_ID = /^[\w-]{22}$/
/** Each deletion asks the controller and the store, so small partitions share one. */
const KEYS_AT_ONCE = 1000

export class DeletedTopics {
  readonly #o: UploadParts
  /** The number of further sweeps that are due. */
  #due = 1
  #sweptMs = Number.NEGATIVE_INFINITY
  readonly #rounds: Rounds

  constructor(o: UploadParts) {
    const warn = (err: Error): void => o.logger.warn({ err }, 'remote-sweep-failed')
    this.#o = o
    this.#rounds = new Rounds({
      clock: o.clock,
      work: () => this.#sweep(),
      onFirstFailure: warn,
      onBug: warn,
      onEnd: error => {
        if (error === null) this.#sweptMs = o.clock.monotonicMs()
        else this.#due = Math.max(1, this.#due)
      }
    })
  }

  /** The second sweep finds what the leaders were uploading at the time of the deletion. */
  noteDeletion(): void {
    this.#due = 2
  }

  /** Never rejects. */
  async round(): Promise<void> {
    if (this.#isDue() || this.#rounds.isRunning) await this.#rounds.run()
  }

  #isDue(): boolean {
    const { clock, config, metadata } = this.#o
    if (!isFirstBroker(this.#o)) {
      this.#due = Math.max(1, this.#due)
      return false
    }
    const isLate = clock.monotonicMs() - this.#sweptMs >= config.get('moldau.remote.sweep.interval.ms')
    return !isRestoring(metadata.image) && (this.#due > 0 || isLate)
  }

  async #sweep(): Promise<void> {
    const { access, state, metadata } = this.#o
    this.#due = Math.max(0, this.#due - 1)
    const isDeleted = (topicId: string): boolean => !metadata.image.topicsById.has(topicId)
    const noted = [...partitionsAmong(metadata.image.configResources())].filter(each => isDeleted(each.topicId))
    const store = await access.openForWriting()
    const unknown = (await namesIn(store, TOPICS_FOLDER)).folders.filter(name => TOPIC_ID.test(name) && isDeleted(name))
    for (const topicId of unknown) await this.#empty(store, topicId)
    if (isRestoring(metadata.image)) return
    const removals = noted
      .filter(each => isDeleted(each.topicId))
      .map(resourceOf)
      .flatMap(resource =>
        [...metadata.image.configs(STORE_RESOURCE, resource)].map(([name, entry]) =>
          state.commit({ resource, name, expectedSequence: sequenceOf(entry), value: null, leaderEpoch: -1 })
        )
      )
    if ((await Promise.all(removals)).includes(false)) this.#due = Math.max(1, this.#due)
  }

  async #empty(store: ObjectStore, topicId: Uuid): Promise<void> {
    const reason = { kind: 'unknown-topic', topicId, guards: this.#o } as const
    let keys: string[] = []
    for await (const inFolder of keysBelow(store, `${TOPICS_FOLDER}${topicId}/`)) {
      keys = keys.concat(inFolder)
      if (keys.length >= KEYS_AT_ONCE) await deleteFromStore(store, keys.splice(0), reason)
    }
    await deleteFromStore(store, keys, reason)
  }
}

async function* keysBelow(store: ObjectStore, folder: string): AsyncGenerator<string[]> {
  const { folders, objects } = await namesIn(store, folder)
  for (const name of folders) yield* keysBelow(store, `${folder}${name}/`)
  yield objects.map(name => folder + name)
}
