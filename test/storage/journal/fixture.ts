// A log directory with a journal on the in-memory disk. System calls and ends of turns complete in a seeded order.

import type { MoldauError } from '../../../protocol/failure.ts'
import { batchesOf } from '../../../protocol/records/batch.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { Catalog, type CatalogOptions } from '../../../storage/catalog/catalog.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { type DirectFile, PAGE_BYTES } from '../../../storage/files/files.ts'
import { MemoryFiles, type MemoryFilesOptions } from '../../../storage/files/files-memory.ts'
import type { CrashKind, Dice } from '../../../storage/files/memory-disk.ts'
import type { Log } from '../../../storage/log/log.ts'
import { TestClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { Agenda } from '../agenda.ts'
import { settings, topicId } from '../catalog/fixture.ts'
import { batchOf, config } from '../log/fixture.ts'

export const JOURNAL = '/data/unreplayed-journal/journal-a'
export const segmentOf = (partition: number): string => `/data/t-${partition}/${'0'.repeat(20)}.log`

export class Machine {
  readonly dice: Dice
  readonly agenda: Agenda
  readonly clock = new TestClock()
  readonly events: { event: string; data: object }[] = []
  readonly offline: MoldauError[] = []
  /** The files and directories that were synced, in the order of completion. */
  readonly synced: string[] = []
  /** Whether the disk allows a sync to block. The catalog needs the option `mayBlockOnSync` too. */
  maySyncBlock = (): boolean => this.dice.below(2) === 0
  /** While it is set, syncs are added to this list, and end only when the test calls them. */
  heldSyncs: (() => void)[] | null = null
  /** Null if the disk has no direct writes. */
  allowsDirectWrite: (() => boolean) | null = null
  files: MemoryFiles
  catalog!: Catalog
  readonly #stores = new MemoryKeyStores()
  readonly #options: Partial<CatalogOptions>
  #ids = 0

  constructor(options: Partial<CatalogOptions> = {}, seed = 1, disk: MemoryFilesOptions = {}) {
    this.#options = options
    this.dice = seededRandom(seed)
    this.agenda = new Agenda(this.dice)
    this.files = new MemoryFiles({
      later: (complete, operation) => {
        if (operation === 'sync' && this.heldSyncs !== null) this.heldSyncs.push(complete)
        else this.agenda.add(complete)
      },
      maySyncBlock: () => this.maySyncBlock(),
      ...disk
    })
    this.clock.endOfTurn = fn => this.agenda.add(fn)
  }

  /** Returns a machine whose logs have two records each, and whose next small appends go to the journal. */
  static async withLogs(count: number, options: Partial<CatalogOptions> = {}): Promise<[Machine, ...Log[]]> {
    const machine = new Machine(options)
    await machine.start()
    const logs: Log[] = []
    for (let partition = 0; partition < count; partition++) logs.push(await machine.log(partition))
    // Neither record goes to the journal: the first write after a pause syncs the segment too.
    for (const log of logs) void log.state.writer.pauseJournal()
    await machine.append(logs, 'first')
    for (const log of logs) log.state.writer.resumeJournal()
    await machine.append(logs, 'second')
    void machine.catalog.parts.journal?.prepare()
    await machine.agenda.drain()
    machine.synced.length = 0
    return [machine, ...logs]
  }

  async open(options: Partial<CatalogOptions> = {}): Promise<Catalog> {
    this.files.onOperation = (operation, file) => {
      if (operation === 'sync') this.synced.push(file)
    }
    Object.assign(this.files, { openDirect: (file: string) => this.#openDirect(file) })
    this.catalog = await Catalog.open({ ...this.options, ...options })
    return this.catalog
  }

  #openDirect(file: string): DirectFile | null {
    const { files, allowsDirectWrite } = this
    if (allowsDirectWrite === null) return null
    const fd = files.open(file, 'write')
    const write = async (bytes: Uint8Array, position: number): Promise<boolean> => {
      if (!allowsDirectWrite()) return false
      files.writev(fd, [bytes, Buffer.alloc(-bytes.length & (PAGE_BYTES - 1))], position)
      await files.fdatasync(fd)
      return true
    }
    return { write, close: () => files.close(fd) }
  }

  get options(): CatalogOptions {
    return {
      files: this.files,
      directory: '/data',
      nodeId: 1,
      clusterId: null,
      clock: this.clock,
      random: { uuid: () => topicId(1_000_000 + ++this.#ids), below: () => 0 },
      policy: 'group-commit',
      settings,
      tailCacheBytes: 1 << 14,
      journalBytes: 1 << 20,
      bootstrapCheckpoint: () => Buffer.from('x'),
      openKeyStore: this.#stores.open,
      onEvent: (_level, event, data) => this.events.push({ event, data }),
      onOffline: error => this.offline.push(error),
      ...this.#options
    }
  }

  start(options: Partial<CatalogOptions> = {}): Promise<Catalog> {
    return this.agenda.settled(this.open(options))
  }

  openLog(partition: number, segmentBytes = config.segmentBytes, id = 1): Promise<Log> {
    return this.catalog.getOrCreate({ topic: 't', partition }, topicId(id), { ...config, segmentBytes })
  }

  log(partition: number): Promise<Log> {
    return this.agenda.settled(this.openLog(partition))
  }

  /** Appends one record to each log, and completes all work that follows. */
  async append(logs: readonly Log[], value: string): Promise<void> {
    for (const log of logs) {
      put(log, value)
      log.state.writer.write()
    }
    await this.agenda.drain()
  }

  /** Ends the process. `kill` keeps the page cache, and the other kinds are power failures. */
  end(kind: CrashKind | 'kill'): void {
    this.agenda.forget()
    this.clock.forget()
    this.files = kind === 'kill' ? this.files.abandon() : this.files.crash(this.dice, kind)
    this.#stores.crash(count => count)
  }

  /** Ends the process, starts another one, and returns the values of a partition. */
  async valuesAfter(kind: CrashKind | 'kill', partition = 0): Promise<string[]> {
    this.end(kind)
    await this.start()
    return await this.agenda.settled(valuesOf(await this.log(partition)))
  }

  get journalFiles(): string[] {
    return this.files.filesUnder('/data').filter(file => file.includes('unreplayed-journal'))
  }
}

export function put(log: Log, value: string): void {
  log.appendAsLeader(batchOf({ value }), { leaderEpoch: 0, origin: 'client', nowMs: 1_700_000_000_000 })
}

export async function valuesOf(log: Log): Promise<string[]> {
  const values: string[] = []
  for (let from = 0; from < log.logEndOffset;) {
    const read = await log.read(from, { maxBytes: 1 << 20, upto: log.logEndOffset, minOneMessage: true })
    for (const buffer of read.records) {
      for (const at of batchesOf(buffer)) values.push(...[...decodeRecords(buffer, at)].map(each => String(each.value)))
    }
    from = read.endOffset
  }
  return values
}

export function alarmsOf({ events }: Machine): Machine['events'] {
  return events.filter(({ event }) => /^journal-(lost|entries-skipped)/.test(event))
}
