// Faults that tests and the simulator inject into an in-memory disk: which operation fails, on which files, and how
// often.
import { storageFailure } from './files.ts'

export type FailingOperation = 'open' | 'write' | 'read' | 'truncate' | 'sync' | 'rename' | 'delete' | 'list' | 'stat'

/** Makes `operation` fail with `code` on every path that contains `path`. */
export interface Fault {
  readonly operation: FailingOperation
  readonly path: string
  readonly code: 'EIO' | 'ENOSPC' | 'EMFILE' | 'EACCES' | 'EROFS'
  /** Only calls of `Files.overlappingSyncs` fail. */
  readonly needsOverlap?: boolean
  /** How many calls fail. If omitted, all calls fail. */
  times?: number
  /** How many calls succeed before the first one fails. */
  after?: number
}

export class DiskFaults {
  #refusals: Fault[] = []

  inject(fault: Fault): void {
    this.#refusals.push(fault)
  }

  /** Removes the given fault, or all faults. */
  heal(fault?: Fault): void {
    this.#refusals = this.#refusals.filter(each => fault !== undefined && each !== fault)
  }

  /** Throws if an injected fault matches. */
  check(operation: FailingOperation, file: string, isOverlapping = false): void {
    for (const fault of this.#refusals) {
      if (fault.operation !== operation || !file.includes(fault.path)) continue
      if (fault.needsOverlap && !isOverlapping) continue
      if (fault.after !== undefined && fault.after > 0) {
        fault.after--
        continue
      }
      if (fault.times !== undefined && --fault.times <= 0) this.heal(fault)
      throw storageFailure(operation, file, { code: fault.code })
    }
  }
}
