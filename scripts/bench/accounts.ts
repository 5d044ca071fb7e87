// Reads how much CPU time and memory processes have used, and how many bytes they have read from and written to disks
// (proc(5)). The values of several processes are added. Without process ids, every value is NaN.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'

/** The kernel's USER_HZ, which is 100 on every Linux. */
const TICKS_PER_SECOND = 100

export interface Accounts {
  readonly cpuSeconds: number
  readonly residentMegabytes: number
  /** The largest memory use since the process started, or since `forgetPeaks`. */
  readonly peakMegabytes: number
  /** Bytes that were written to files. Some of them may not be on the disk yet. */
  readonly writtenBytes: number
  readonly readBytes: number
}

/** CPU time that a process has used so far, in seconds, in user and in kernel mode. */
export function cpuSecondsOf(pid: number): number {
  if (Number.isNaN(pid)) return Number.NaN
  const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND
}

/** The ids of the processes' threads whose names match. */
export function threadsOf(pids: readonly number[], names = /^/): number[] {
  const all = pids.flatMap(pid => readdirSync(`/proc/${pid}/task`).map(Number))
  return all.filter(id => names.test(ofThread(id, 'comm')))
}

/** CPU time of those threads that still run. Unlike `cpuSecondsOf`, it has no steps of 10 ms. */
export function threadSecondsOf(threads: readonly number[]): number {
  return threads.reduce((sum, id) => sum + Number(ofThread(id, 'schedstat').split(' ')[0]) / 1e9, 0)
}

/** Empty if the thread has ended. */
function ofThread(id: number, file: string): string {
  try {
    return readFileSync(`/proc/${id}/task/${id}/${file}`, 'utf8')
  } catch {
    return ''
  }
}

function numberIn(path: string, name: string): number {
  try {
    return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(path, 'utf8'))?.[1] ?? Number.NaN)
  } catch {
    return Number.NaN // The system does not allow this for a process of another user.
  }
}

export function accountsOf(pids: readonly number[]): Accounts {
  const sum = (of: (pid: number) => number): number =>
    pids.length === 0 ? Number.NaN : pids.reduce((total, pid) => total + of(pid), 0)
  return {
    cpuSeconds: sum(cpuSecondsOf),
    residentMegabytes: sum(pid => numberIn(`/proc/${pid}/status`, 'VmRSS') / 1024),
    peakMegabytes: sum(pid => numberIn(`/proc/${pid}/status`, 'VmHWM') / 1024),
    writtenBytes: sum(pid => numberIn(`/proc/${pid}/io`, 'write_bytes')),
    readBytes: sum(pid => numberIn(`/proc/${pid}/io`, 'read_bytes'))
  }
}

/** Resets `peakMegabytes` to the current memory use, if the system allows that. */
export function forgetPeaks(pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      writeFileSync(`/proc/${pid}/clear_refs`, '5')
    } catch {}
  }
}
