// One machine in the life of a cluster: its disk with the copies that were taken of it, its settings file as the scaling
// guide gives it, and a supervisor that restarts the broker after it has exited.
import type { BrokerId } from '../../../protocol/types.ts'
import { type MemoryFiles, unixPath } from '../../../storage/files/files-memory.ts'
import { JOURNAL_DIRECTORY } from '../../../storage/journal/journal-directory.ts'
import { marksIn } from '../checkers/lifecycle/ledger.ts'
import type { Agenda, Entry } from '../world/agenda.ts'
import { BROKER_PORT, CONTROLLER_PORT, DATA_DIRECTORY, hostOf } from '../world/layout.ts'
import type { SimNode } from '../world/node.ts'
import type { Dice } from '../world/random.ts'

export const LARGE_DISK_BYTES = 2 ** 30
const COPIES_KEPT = 4
const RESTART_MS = { least: 100, most: 3000 }

export class Machine {
  readonly id: BrokerId
  readonly node: SimNode
  diskBytes: number
  readonly #agenda: Agenda
  readonly #dice: Dice
  /** The first node gets its controller listener just before the second one joins. */
  hasControllerListener = true
  /** The nodes in controller.quorum.bootstrap.servers, from the next start on. */
  peers: readonly BrokerId[] = []
  /** The voters that the node knew when it last ran. */
  voters: readonly BrokerId[] = []
  /** The time since which the machine has had power and a supervisor. Null while it is off. */
  onSinceMs: number | null = null
  readonly copies: MemoryFiles[] = []
  #offeredCopies = 0
  #restart: Entry | null = null

  constructor(node: SimNode, diskBytes: number, agenda: Agenda, dice: Dice) {
    this.id = node.id
    this.node = node
    this.diskBytes = diskBytes
    this.#agenda = agenda
    this.#dice = dice
    node.disk.resize(diskBytes)
  }

  get hasLargeDisk(): boolean {
    return this.diskBytes === LARGE_DISK_BYTES
  }

  boot(): void {
    this.onSinceMs = this.#agenda.nowUs / 1000
    this.#start()
  }

  /** Called after the broker has exited by itself. */
  restartSoon(): void {
    this.#makeRoomForQuarantine()
    if (this.#restart !== null) this.#agenda.cancel(this.#restart)
    this.#restart = this.#agenda.after(1000 * this.#dice.between(RESTART_MS.least, RESTART_MS.most), () => {
      if (this.onSinceMs !== null) this.#start()
    })
  }

  losePower(): void {
    this.onSinceMs = null
    this.node.powerOff(this.#dice.isOneIn(2) ? 'drop' : 'mixed')
  }

  async shutDown(): Promise<void> {
    this.onSinceMs = null
    await this.node.stop()
  }

  noteVoters(): void {
    const voters = this.node.services?.controller.metadataLog.voters ?? []
    if (voters.length > 0) this.voters = voters
  }

  /** Keeps the first copy, because it is the most outdated one, and a uniform sample of the others. */
  offerCopy(): void {
    const count = this.#offeredCopies++
    const index = count < COPIES_KEPT ? count : 1 + this.#dice.below(count)
    if (index < COPIES_KEPT) this.copies[index] = this.node.disk.snapshot()
  }

  /** After an unclean election, growth has used the room of the lost records, which an older copy has again. */
  putBack(copy: MemoryFiles, { bringsLostRecords }: { readonly bringsLostRecords: boolean }): void {
    this.node.disk.replaceBy(copy)
    if (bringsLostRecords) this.#enlarge()
  }

  /** The marks of the ledger's entries in the files of the disk. */
  marks(isRead: (file: string) => boolean = () => true): Set<string> {
    const { disk } = this.node
    const files = disk.filesUnder('/').filter(isRead)
    return new Set(files.flatMap(file => [...marksIn(disk.read(file)!)]))
  }

  /** Like `marks`, without the journal in use, which has old records until it overwrites them. */
  keptMarks(): Set<string> {
    return this.marks(file => !unixPath(file).startsWith(`${DATA_DIRECTORY}/${JOURNAL_DIRECTORY}/`))
  }

  get settings(): Record<string, string | number> {
    const { host } = this.node
    const settings: Record<string, string | number> = {
      'node.id': this.id,
      listeners: `PLAINTEXT://${host}:${BROKER_PORT}`,
      'log.dirs': DATA_DIRECTORY,
      'moldau.http.listener': 'off'
    }
    if (!this.hasControllerListener) return settings
    settings.listeners += `,CONTROLLER://${host}:${CONTROLLER_PORT}`
    settings['controller.listener.names'] = 'CONTROLLER'
    if (this.peers.length > 0)
      settings['controller.quorum.bootstrap.servers'] = this.peers.map(id => `${hostOf(id)}:${CONTROLLER_PORT}`).join()
    return settings
  }

  /** The guide says that the disk of a superseded node needs room for its old logs beside the new replicas. */
  #makeRoomForQuarantine(): void {
    const { disk } = this.node
    if (disk.filesUnder('/').some(file => file.endsWith('moldau-superseded'))) this.#enlarge()
  }

  #enlarge(): void {
    const { disk } = this.node
    if (this.hasLargeDisk) return
    this.diskBytes += 2 * disk.usedBytes
    disk.resize(this.diskBytes)
  }

  #start(): void {
    if (this.node.process !== null) return
    this.node.plan = { ...this.node.plan, file: this.settings }
    void this.node.start()
  }
}
