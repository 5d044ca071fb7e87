// Remembers which parts have passed, so that `.ci/run --resume` can continue an interrupted or failed run. A result is
// valid only for the same files, version of Node and excused tools.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PartResult } from './part-outcome.ts'

export class Progress {
  readonly #directory: string

  /** `files` are the paths of all that the results depend on. */
  constructor(parent: string, files: readonly string[], excused: readonly string[]) {
    const hash = createHash('sha256').update(JSON.stringify([process.version, [...excused].sort()]))
    for (const file of files) hash.update(`\0${file}\0`).update(readFileSync(file))
    this.#directory = join(parent, hash.digest('hex').slice(0, 16))
  }

  passedEarlier(part: string): PartResult | undefined {
    const file = this.#fileOf(part)
    return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined
  }

  record(result: PartResult): void {
    const file = this.#fileOf(result.name)
    if (result.failed > 0) {
      rmSync(file, { force: true })
      return
    }
    mkdirSync(this.#directory, { recursive: true })
    writeFileSync(`${file}.partial`, JSON.stringify(result))
    renameSync(`${file}.partial`, file)
  }

  #fileOf(part: string): string {
    return join(this.#directory, `${part}.json`)
  }
}
