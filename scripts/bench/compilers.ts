// The threads with which a JVM compiles its code. It is warm when they have little left to do.
import { constants, setPriority } from 'node:os'
import { threadsOf } from './accounts.ts'

export function compilersOf(pids: readonly number[]): number[] {
  return threadsOf(pids, /^C[12] Compiler/)
}

/** On busy cores, a JVM warms up several times sooner if its compilers run before its other threads. */
export async function withPriority<T>(threads: readonly number[], work: () => Promise<T>): Promise<T> {
  const setAll = (priority: number) => {
    for (const id of threads) {
      try {
        setPriority(id, priority)
      } catch {} // Only root may raise a priority, and the thread may have ended.
    }
  }
  setAll(constants.priority.PRIORITY_HIGH)
  return await work().finally(() => setAll(constants.priority.PRIORITY_NORMAL))
}
