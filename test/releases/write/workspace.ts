// The directory in which the contents of an archive are created.
import { execFileSync } from 'node:child_process'
import { existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { temporaryDirectory } from '../../harness/directories.ts'
import { SCHEMA_FILES } from '../schema-files.ts'

export type Writer = (t: Test, workspace: Workspace) => Promise<void>

export class Workspace {
  readonly directory = temporaryDirectory(SCHEMA_FILES)
  readonly #output: string

  constructor(output: string) {
    this.#output = output
  }

  save(file: string, content: string | object): void {
    writeFileSync(join(this.directory, file), typeof content === 'string' ? content : JSON.stringify(content))
  }

  /** Throws if the archive exists. */
  pack(archive: string, ...entries: string[]): void {
    for (const entry of entries) {
      // This file only reserves disk space. Its random bytes cannot be compressed.
      const reserve = join(this.directory, entry, 'moldau-reserve')
      if (existsSync(reserve)) writeFileSync(reserve, Buffer.alloc(statSync(reserve).size))
    }
    const options = { cwd: this.directory, maxBuffer: Number.POSITIVE_INFINITY }
    const bytes = execFileSync('tar', ['-czSf', '-', '--owner=0', '--group=0', ...entries], options)
    writeFileSync(join(this.#output, archive), bytes, { flag: 'wx' })
  }
}
