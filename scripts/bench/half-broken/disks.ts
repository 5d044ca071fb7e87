// A library that is loaded into a broker, and makes its syncs slow or hang while a file exists. It needs a C compiler.
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { which } from '../../kafka/process.ts'
import { CannotRun } from '../workload.ts'

export const SLOW_SYNC_MS = 200

const sourceOf = (usualMs: number): string => `
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>
static int has(const char *fault) {
  char path[4096];
  snprintf(path, sizeof path, "%s-%s", getenv("BENCH_DISK"), fault);
  return access(path, F_OK) == 0;
}
static int delayed(long call, int fd) {
  usleep(has("slow") ? ${SLOW_SYNC_MS * 1000} : ${Math.round(usualMs * 1000)});
  while (has("hung")) usleep(10000);
  return syscall(call, fd);
}
int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
`

export class Disks {
  readonly #directory: string
  #library: string | null = null

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Brokers that start afterwards get the library. */
  compile(usualMs: number): void {
    if (which('cc') === undefined) throw new CannotRun('a fault of the disk needs a C compiler (cc)')
    this.#library = join(this.#directory, 'disk.so')
    execFileSync('cc', ['-shared', '-fPIC', '-x', 'c', '-', '-o', this.#library], { input: sourceOf(usualMs) })
  }

  environmentOf(id: number): Record<string, string> {
    if (this.#library === null) return {}
    // A sync through io_uring would not pass the library.
    return { LD_PRELOAD: this.#library, BENCH_DISK: join(this.#directory, `disk-${id}`), UV_USE_IO_URING: '0' }
  }

  /** Returns the function that ends the fault. */
  make(id: number, fault: 'slow' | 'hung'): () => void {
    const file = join(this.#directory, `disk-${id}-${fault}`)
    writeFileSync(file, '')
    return () => rmSync(file)
  }
}
