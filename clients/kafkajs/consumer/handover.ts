// Takes up and gives up the partitions of one generation. A partition is given up after its handler has returned, the
// application's callback has returned, and its offset is committed. With KIP-848, the others keep running meanwhile.

import { keyOf } from '../../cluster/by-topic.ts'
import { messageOf } from '../../cluster/transport.ts'
import { Latch, within } from '../../cluster/waiting.ts'
import { kafkajs } from '../hooks/stock.ts'
import type { Controls } from './controls.ts'
import { AssignedPartition } from './group/assigned-partition.ts'
import type { Generation } from './group/generation.ts'
import type { Runner } from './handlers/runner.ts'

/** Partitions whose handlers return within this time are given up together. */
const GATHER_MS = 50

interface Listener {
  /** The member is about to get or lose partitions. */
  onChanging(): void
  /** Called before the handlers of new partitions start. */
  onChanged(): void
}

export class Handover {
  /** Opens when the first partitions are ready for their handlers. */
  readonly started = new Latch()
  readonly #generation: Generation
  readonly #runner: Runner
  readonly #controls: Controls
  readonly #listener: Listener
  /** The partitions that are being taken up. */
  readonly #preparing = new Map<AssignedPartition, Promise<void>>()
  #releasing: Promise<void> | undefined
  #awaitedCallbacks = 0
  /** Resolves when the callbacks have returned that were not waited for. */
  lateCallbacks: Promise<unknown> | undefined

  constructor(generation: Generation, runner: Runner, controls: Controls, listener: Listener) {
    this.#generation = generation
    this.#runner = runner
    this.#controls = controls
    this.#listener = listener
  }

  get isChanging(): boolean {
    return this.#preparing.size > 0 || this.#releasing !== undefined
  }

  get isCalling(): boolean {
    return this.#awaitedCallbacks > 0
  }

  /** Moves towards the assignment of the session. A partition that is being given up is taken up again afterwards. */
  reconcile(): void {
    const generation = this.#generation
    if (generation.isEnding) return
    const wanted = new Map(
      generation.session.assignment.flatMap(({ topic, topicId, partitions }) =>
        partitions
          .toSorted((one, other) => one - other)
          .map(partition => [keyOf({ topic, partition }), { topic, topicId, partition }] as const)
      )
    )
    const isWanted = ({ key, topicId }: AssignedPartition) => wanted.has(key) && wanted.get(key)!.topicId === topicId
    const revoked = generation.partitions.filter(each => !each.isRevoked && !isWanted(each))
    const added = [...wanted].flatMap(([key, place]) => (generation.byKey.has(key) ? [] : new AssignedPartition(place)))
    if (!this.isChanging && revoked.length + added.length > 0) this.#listener.onChanging()
    for (const each of revoked) each.revokedMs = performance.now()
    if (revoked.length > 0) this.#release()
    if (added.length === 0) return
    for (const each of added) this.#controls.applyTo(each, generation.member.groupGenerationId)
    generation.add(added)
    const { cluster, rackId } = this.#runner.settings
    // With a rack, the records may come from other replicas.
    if (rackId === '') cluster.connectAhead(added, ['main', 'fetch'])
    const prepared = this.#prepare(added)
    for (const each of added) this.#preparing.set(each, prepared)
  }

  /** Gives up all partitions, after the generation has ended. Those that remain are committed when it closes. */
  async finish(): Promise<void> {
    const generation = this.#generation
    this.#runner.stop()
    if (generation.isLeaving) this.#release()
    await this.#releasing
    await Promise.all(generation.partitions.map(each => this.#workOf(each)))
    await this.#callRevoked(generation.partitions)
  }

  async #prepare(partitions: AssignedPartition[]): Promise<void> {
    const generation = this.#generation
    await generation.locate()
    if (!generation.isEnding) {
      this.#listener.onChanged()
      const isReady = await this.#call('onPartitionsAssigned', partitions, {})
      for (const each of partitions) each.isReady = isReady
      this.#runner.follow(generation)
      this.started.open()
    }
    for (const each of partitions) this.#preparing.delete(each)
  }

  #release(): void {
    this.#runner.follow(this.#generation)
    this.#releasing ??= this.#releaseAll().catch(this.#generation.fail)
  }

  async #releaseAll(): Promise<void> {
    const generation = this.#generation
    const leaving = () => generation.partitions.filter(each => each.isRevoked || generation.isLeaving)
    do {
      await within(GATHER_MS, Promise.all(leaving().map(each => this.#workOf(each))))
      const done = leaving().filter(each => this.#workOf(each) === undefined)
      if (generation.isEnding && (!generation.isLeaving || done.length === generation.partitions.length)) break
      if (done.length === 0) continue
      await this.#callRevoked(done)
      await generation.remove(done)
      if (!generation.isEnding) this.#listener.onChanged()
    } while (leaving().length > 0)
    this.#releasing = undefined
  }

  /** Undefined if nothing has to be awaited before the partition is given up. */
  #workOf(partition: AssignedPartition): Promise<void> | undefined {
    const released = this.#runner.running.get(partition.key)?.released
    return this.#preparing.get(partition) ?? (released?.isOpen === false ? released.opened : undefined)
  }

  async #callRevoked(partitions: readonly AssignedPartition[]): Promise<void> {
    const announced = partitions.filter(each => each.isReady)
    await this.#call('onPartitionsRevoked', announced, { lost: this.#generation.isLost })
  }

  /** Returns false if the callback has failed, which restarts the consumer. */
  async #call(
    name: 'onPartitionsAssigned' | 'onPartitionsRevoked',
    assigned: readonly AssignedPartition[],
    details: { lost?: boolean }
  ): Promise<boolean> {
    const { [name]: callback, rebalanceTimeout, handlerTimeout } = this.#runner.settings
    if (callback === undefined || assigned.length === 0) return true
    const partitions = assigned.map(({ topic, partition }) => ({ topic, partition }))
    this.#awaitedCallbacks++
    try {
      const returned = Promise.resolve(callback({ partitions, ...details } as never)).then(() => true)
      // Loading state holds up nobody until the generation ends.
      if (name === 'onPartitionsAssigned')
        await within(handlerTimeout, Promise.race([returned, this.#generation.ending]))
      if (await within(rebalanceTimeout, returned)) return true
      this.lateCallbacks = Promise.allSettled([this.lateCallbacks, returned])
      throw new Error('it has not returned in time')
    } catch (cause) {
      this.#generation.fail(
        Object.assign(new kafkajs.KafkaJSError(`${name} has failed: ${messageOf(cause)}`), { cause })
      )
      return false
    } finally {
      this.#awaitedCallbacks--
    }
  }
}
