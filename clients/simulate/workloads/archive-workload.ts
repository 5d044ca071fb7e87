// The clients of the archives: tiered topics with a total retention, unclean elections and an administrator who deletes
// records and topics, moves replicas, and turns tiering off and on.

import { pause } from '../../../storage/files/pause.ts'
import { ARCHIVE_PREFIX, type Tiers } from '../checkers/tiers/tiers.ts'
import type { Archive } from '../models/archives/archive.ts'
import { ArchiveAdmin, type Settings } from '../models/archives/archive-admin.ts'
import { writePlainly, writeTransactions } from '../models/archives/archive-writers.ts'
import { Replayer } from '../models/archives/replayer.ts'
import { Stoppable } from '../models/stoppable.ts'
import type { Protocol } from '../raw-producer.ts'
import type { Courier } from '../world/courier.ts'
import type { Dice } from '../world/random.ts'

/** With two replicas, of which one is enough for a write, unclean elections are frequent. */
const UNCLEAN = { 'min.insync.replicas': 1, 'unclean.leader.election.enable': true }
const OFF = { 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }
const NO_COPIES = { 'remote.log.copy.disable': true, 'local.retention.bytes': -2, 'local.retention.ms': -2 }

export interface ArchiveWorkloadOptions {
  readonly tiers: Tiers
  readonly dice: Dice
  readonly replicationFactor: number
  readonly protocol: Protocol
  /** The pauses of the clients are multiplied by this number. */
  readonly rest: number
  readonly newCourier: (name: string) => Courier
  readonly onFailed: (error: unknown) => void
}

/** Settings with which a topic's records leave the disks within seconds. */
export function tieringFrom(dice: Dice): Record<string, string> {
  return {
    'remote.storage.enable': 'true',
    'local.retention.bytes': String(dice.pick([0, 1500, 4000])),
    'local.retention.ms': String(dice.pick([2000, 8000])),
    ...(dice.isOneIn(2) ? { 'moldau.remote.upload.max.age.ms': '1500' } : {})
  }
}

export class ArchiveWorkload extends Stoppable {
  readonly #o: ArchiveWorkloadOptions
  readonly #courier: Courier
  readonly #admin: ArchiveAdmin
  readonly #replayers = new Map<Archive, Replayer>()
  readonly #running: Promise<void>[] = []

  constructor(o: ArchiveWorkloadOptions) {
    super()
    this.#o = o
    this.#courier = o.newCourier('archive-admin')
    this.#admin = new ArchiveAdmin(this.#courier)
  }

  async run(): Promise<void> {
    const { dice, rest } = this.#o
    const lasting = [await this.#add({ isUnclean: true }), await this.#add({ isUnclean: false })]
    let changing = await this.#add({ isUnclean: dice.isOneIn(2), isChanging: true })
    while (!this.isStopping) {
      await pause(this.#courier.room.clock, Math.min(dice.below(6000) * rest, 30_000))
      const act = dice.below(12)
      const archive = dice.pick([...lasting, changing])
      if (act < 6) await this.#admin.move(archive)
      else if (act < 7) await this.#admin.deleteRecords(archive)
      else if (act < 11) await this.#switch(changing)
      else {
        await this.#admin.delete(changing)
        this.#replayers.delete(changing)
        changing = await this.#add({ isUnclean: dice.isOneIn(2), isChanging: true })
      }
    }
    await Promise.all(this.#running)
    this.#courier.close()
  }

  async verify(): Promise<void> {
    await Promise.all(Array.from(this.#replayers.values(), each => each.readAll()))
  }

  /** Changing archives have no transactions, because a transaction would outlive its topic. */
  async #add({ isUnclean, isChanging = false }: { isUnclean: boolean; isChanging?: boolean }): Promise<Archive> {
    const { dice, tiers, rest, protocol, newCourier, onFailed } = this.#o
    const topic = `${ARCHIVE_PREFIX}${this.#running.length}`
    const replicationFactor = isUnclean ? Math.min(2, this.#o.replicationFactor) : this.#o.replicationFactor
    const retention = dice.pick<Settings>([{}, { 'retention.bytes': 12_000 }, { 'retention.ms': 30_000 }])
    const settings = {
      ...tieringFrom(dice),
      ...retention,
      ...(isUnclean ? UNCLEAN : {}),
      'internal.segment.bytes': 1200
    }
    const watched = tiers.partition(topic, await this.#admin.create(topic, replicationFactor, settings), 0)
    const archive = { topic, watched, replicationFactor }
    const isStopping = (): boolean => this.isStopping
    const writer = (name: string) => ({ courier: newCourier(name), archive, rest, isStopping })
    const replayer = new Replayer(newCourier('replayer'), archive)
    this.#replayers.set(archive, replayer)
    const clients = [writePlainly(writer('archive-writer')), replayer.run(rest, isStopping)]
    if (!isChanging) clients.push(writeTransactions(writer('archive-transactions'), dice.pick([0, protocol])))
    this.#running.push(Promise.all(clients).then(() => {}, onFailed))
    return archive
  }

  async #switch(archive: Archive): Promise<void> {
    const { dice } = this.#o
    const settings = dice.pick<Settings>([
      OFF,
      NO_COPIES,
      ...[0, 1].map(() => ({ ...tieringFrom(dice), 'remote.log.copy.disable': false }))
    ])
    if (settings === OFF) archive.watched.wasTurnedOff = true
    await this.#admin.configure(archive, settings)
  }
}
