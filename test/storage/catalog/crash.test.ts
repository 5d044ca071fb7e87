// Simulates power losses at random moments, during random operations on the in-memory disk. After each power loss, the
// next process must find the log of every existing partition with all synced records. It must find no log of a deleted
// topic, and must not refuse a valid log as corrupt. The test itself knows which topics exist.
import { test } from 'tap'
import { baseOffset, batchesOf } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { Catalog } from '../../../storage/catalog/catalog.ts'
import { partitionName } from '../../../storage/catalog/directory/partition-names.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import type { CrashKind } from '../../../storage/files/memory-disk.ts'
import type { Log } from '../../../storage/log/log.ts'
import { byForm } from '../../form.ts'
import { TestClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { batchOf, config } from '../log/fixture.ts'
import { settings, topicId } from './fixture.ts'

const SEEDS = byForm({ short: 50, long: 200 })
const LIVES = 6
const NAMES = ['a', 'b'] as const
const KINDS: readonly CrashKind[] = ['keep', 'drop', 'mixed']

/** The event loop handles only microtasks here, so `endOfTurn` runs its function after the microtasks. */
class QuickClock extends TestClock {
  override endOfTurn(fn: () => void): void {
    queueMicrotask(fn)
  }
}

/** A partition of an existing topic. */
interface Expected {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  /** Values of the appended records, by offset. */
  readonly values: string[]
  acked: number
}

class Story {
  readonly #dice
  readonly #seed: number
  readonly #clock = new QuickClock()
  readonly #stores = new MemoryKeyStores()
  #files = new MemoryFiles()
  #catalog: Catalog | null = null
  #ids = 0
  /** The existing partitions according to the metadata, by name. */
  readonly #existing = new Map<string, Expected>()
  crashes = 0
  cleanStops = 0

  constructor(seed: number) {
    this.#seed = seed
    this.#dice = seededRandom(seed)
  }

  async tell(): Promise<void> {
    for (let life = 0; life < LIVES; life++) {
      // In a quarter of the cases, the power loss happens while the broker is starting.
      if (this.#dice.below(4) > 0) await this.#begin()
      else await this.#interrupted(() => this.#begin())
      for (let work = this.#dice.below(14); work > 0 && this.#catalog; work--) await this.#work()
      if (this.#dice.below(3) === 0 && this.#catalog) await this.#stop()
      else if (this.#catalog) await this.#interrupted(() => this.#work())
      else this.#crash()
    }
    await this.#begin()
  }

  async #begin(): Promise<void> {
    const files = this.#files
    const catalog = await Catalog.open({
      files,
      directory: '/data',
      nodeId: 1,
      clusterId: null,
      clock: this.#clock,
      random: { uuid: () => topicId(1_000_000 + ++this.#ids), below: limit => this.#dice.below(limit) },
      policy: 'group-commit',
      settings,
      tailCacheBytes: 1 << 14,
      bootstrapCheckpoint: () => Buffer.from('x'),
      // A process that has ended still runs up to its next system call, and must not take the lock of its successor.
      openKeyStore: (...paths) => (files === this.#files ? this.#stores.open(...paths) : new Promise(() => {})),
      onEvent: () => {},
      // A process that has ended may still report its failure, which is ignored.
      onOffline: error => {
        if (files === this.#files) throw error
      }
    })
    if (files !== this.#files) return
    this.#catalog = catalog
    await Promise.all([...this.#existing.values()].map(async each => await this.#check(each, await this.#open(each))))
    await catalog.quarantineStrays()
  }

  #open(each: Expected): Promise<Log> {
    const small = { ...config, segmentBytes: 400 }
    return (this.#catalog as Catalog).getOrCreate(each, each.topicId, small)
  }

  /** Checks that the log contains all synced records, and at each offset the record that was appended there. */
  async #check(expected: Expected, log: Log): Promise<void> {
    const where = `seed ${this.#seed}, ${partitionName(expected)}`
    if (log.logEndOffset < expected.acked) throw new Error(`${where}: ends at ${log.logEndOffset} of ${expected.acked}`)
    const { records } = await log.read(0, { maxBytes: 1 << 20, upto: log.logEndOffset, minOneMessage: true })
    for (const buffer of records) {
      for (const at of batchesOf(buffer)) {
        const offset = baseOffset(buffer, at)
        const [record] = decodeRecords(buffer, at)
        const value = String(record?.value)
        if (value !== expected.values[offset]) throw new Error(`${where}: ${value} at ${offset}`)
      }
    }
    // The log may have lost records that were not synced. The next records get the offsets of the lost ones.
    expected.values.length = log.logEndOffset
    expected.acked = Math.max(expected.acked, log.syncedEndOffset)
    const files = this.#files
    log.onSynced(end => {
      if (files === this.#files) expected.acked = Math.max(expected.acked, end)
    })
  }

  async #work(): Promise<void> {
    const kind = this.#dice.below(12)
    const chosen = [...this.#existing.values()][this.#dice.below(Math.max(1, this.#existing.size))]
    if (kind < 2 || !chosen) await this.#create()
    else if (kind < 8) await this.#append(chosen)
    else if (kind < 9) await this.#delete(chosen.topic)
    else if (kind < 11) await this.#passTime()
    else (this.#catalog as Catalog).snapshots.put('key', { at: this.#clock.ms })
  }

  async #create(): Promise<void> {
    const topic = NAMES[this.#dice.below(NAMES.length)]!
    const partition = this.#dice.below(3)
    const name = partitionName({ topic, partition })
    if (this.#existing.has(name)) return
    const sibling = [...this.#existing.values()].find(each => each.topic === topic)
    const id = sibling?.topicId ?? topicId(++this.#ids)
    const expected = { topic, partition, topicId: id, values: [], acked: 0 }
    this.#existing.set(name, expected)
    const log = await this.#open(expected)
    if (log.logEndOffset !== 0) throw new Error(`seed ${this.#seed}: a new ${name} ends at ${log.logEndOffset}`)
  }

  async #append(expected: Expected): Promise<void> {
    const log = this.#catalog?.get(expected)
    if (!log) return
    for (let count = 1 + this.#dice.below(4); count > 0; count--) {
      const value = `${expected.topicId}/${expected.partition}/${expected.values.length}/${this.crashes}`
      expected.values.push(value)
      log.appendAsLeader(batchOf({ value }), { leaderEpoch: 0, origin: 'client', nowMs: this.#clock.ms })
    }
    const end = await log.flush()
    if (this.#existing.get(partitionName(expected)) !== expected) return
    expected.acked = Math.max(expected.acked, end)
    this.#catalog?.recordHighWatermark(`${expected.topic}-${expected.partition}`, end)
  }

  async #delete(topic: string): Promise<void> {
    const doomed = [...this.#existing.values()].filter(each => each.topic === topic)
    for (const each of doomed) this.#existing.delete(partitionName(each))
    for (const each of doomed) await this.#catalog?.remove(each)
  }

  async #passTime(): Promise<void> {
    this.#clock.advance([5_000, 30_000, 60_000][this.#dice.below(3)]!)
    await microtasks(this.#dice.below(300))
  }

  async #stop(): Promise<void> {
    await this.#catalog?.close({ brokerEpoch: 1 })
    this.#catalog = null
    this.cleanStops++
    if (this.#dice.below(2) === 0) this.#crash()
  }

  /** Starts an operation and cuts the power at a random moment. */
  async #interrupted(work: () => Promise<void>): Promise<void> {
    let failure: unknown = null
    work().catch(error => {
      failure ??= error
    })
    await microtasks(this.#dice.below(600))
    // The operation may fail only because of the power loss, not before.
    if (failure) throw failure
    this.#crash()
  }

  #crash(): void {
    this.crashes++
    this.#catalog = null
    this.#files = this.#files.crash(this.#dice, KINDS[this.#dice.below(KINDS.length)])
    this.#stores.crash(count => this.#dice.below(count + 1))
  }
}

async function microtasks(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await null
}

test(`a log directory loses no synced record in crashes with ${SEEDS} seeds`, async t => {
  let crashes = 0
  let cleanStops = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const story = new Story(seed)
    try {
      await story.tell()
    } catch (error) {
      t.fail(`seed ${seed}: ${(error as Error).stack}`)
      break
    }
    crashes += story.crashes
    cleanStops += story.cleanStops
  }
  t.ok(crashes > SEEDS && cleanStops > SEEDS / 2, `${crashes} crashes, ${cleanStops} clean stops`)
})
