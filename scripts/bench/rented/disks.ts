// Sets the limits of the nodes' disks while they run, and reads their counts. ../programs/rented/disk.c plays the disks.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { compileC } from '../programs/commands.ts'
import { type Disk, IDS, SYNC_MS, UNLIMITED } from './machine.ts'

/** The layout of `shared` in the library. The settings come first. */
const SHARED = { bytes: 40, syncsAt: 24, writtenAt: 32 }

export class Disks {
  readonly #directory: string
  readonly #library = compileC('rented/disk.c', ['-shared', '-fPIC', '-pthread', '-lm'])

  /** Only writes to the file system of `directory` count. */
  constructor(directory: string) {
    this.#directory = directory
    for (const id of IDS) writeFileSync(this.#fileOf(id), Buffer.alloc(SHARED.bytes))
    this.limit(UNLIMITED)
  }

  environmentOf(id: number): Record<string, string> {
    // A call through io_uring would not pass the library.
    return { LD_PRELOAD: this.#library, BENCH_DISK: this.#fileOf(id), UV_USE_IO_URING: '0' }
  }

  limit({ operationsPerSecond, bytesPerSecond }: Disk): void {
    const settings = Float64Array.of(SYNC_MS, 1000 / operationsPerSecond, 1000 / bytesPerSecond)
    for (const id of IDS) writeFileSync(this.#fileOf(id), settings, { flag: 'r+' })
  }

  /** Of all nodes together. */
  counts(): { syncs: number; writtenBytes: number } {
    const files = IDS.map(id => readFileSync(this.#fileOf(id)))
    const sumAt = (at: number) => files.reduce((sum, each) => sum + each.readDoubleLE(at), 0)
    return { syncs: sumAt(SHARED.syncsAt), writtenBytes: sumAt(SHARED.writtenAt) }
  }

  #fileOf(id: number): string {
    return join(this.#directory, `disk-${id}`)
  }
}
