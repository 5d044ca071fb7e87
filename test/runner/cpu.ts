// The processor time of this process and of all that it has started. Only Linux tells the time of other processes;
// elsewhere, the time is that of this process alone.
import { readdirSync, readFileSync } from 'node:fs'
import { isLinux } from '../systems.ts'

/** Linux reports times in this unit on all its architectures. */
const TICKS_PER_SECOND = 100
const SAMPLE_MS = 500

export interface ProcessTimes {
  readonly pid: number
  readonly parentPid: number
  /** Tells the process from a later one with the same id. */
  readonly startTick: number
  /** Includes the children whose end the process has waited for. */
  readonly ticks: number
}

/** Sums the times of a tree of processes over a series of samples. A process that has ended counts in the time of its
 *  parent. A daemon has left its parent, so its last sample is kept instead. */
export class ProcessTree {
  readonly #rootPid: number
  #members = new Map<string, { ticks: number; isDaemon: boolean }>()
  #endedDaemonTicks = 0

  constructor(rootPid: number) {
    this.#rootPid = rootPid
  }

  /** `all` has every process of the machine. Returns the ticks so far. */
  add(all: readonly ProcessTimes[]): number {
    const keyOf = ({ pid, startTick }: ProcessTimes): string => `${pid} ${startTick}`
    const members = new Set(all.filter(each => each.pid === this.#rootPid || this.#members.has(keyOf(each))))
    for (const member of members) for (const each of all) if (each.parentPid === member.pid) members.add(each)
    const pids = new Set([...members].map(each => each.pid))
    const before = this.#members
    this.#members = new Map()
    for (const each of members)
      this.#members.set(keyOf(each), { ticks: each.ticks, isDaemon: !pids.has(each.parentPid) })
    for (const [key, { ticks, isDaemon }] of before) {
      if (isDaemon && !this.#members.has(key)) this.#endedDaemonTicks += ticks
    }
    return [...members].reduce((sum, each) => sum + each.ticks, this.#endedDaemonTicks)
  }
}

const tree = new ProcessTree(process.pid)

export function cpuSeconds(): number {
  if (isLinux) return tree.add(allProcesses()) / TICKS_PER_SECOND
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}

/** For a process that starts daemons, such as Apache Kafka. A daemon is found only while it still has its parent. */
export function followDaemons(): void {
  setInterval(cpuSeconds, SAMPLE_MS).unref()
}

function allProcesses(): ProcessTimes[] {
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .flatMap(name => {
      try {
        return timesOf(readFileSync(`/proc/${name}/stat`, 'latin1'))
      } catch {
        return [] // The process has ended.
      }
    })
}

/** The fields are numbered as in proc(5). The second is a name, which may contain anything. */
export function timesOf(stat: string): ProcessTimes {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const field = (number: number): number => Number(fields[number - 3])
  return {
    pid: Number.parseInt(stat, 10),
    parentPid: field(4),
    startTick: field(22),
    ticks: field(14) + field(15) + field(16) + field(17)
  }
}
