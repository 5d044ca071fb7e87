// A copy of the compiled program with its tests, in which bugs can be planted.
// biome-ignore lint/style/noRestrictedImports: the copy must lie beside the build, where the harness makes no directory
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import path from 'node:path'
import { fileURLToPath } from 'node:url'

export const BUILD = fileURLToPath(new URL('../..', import.meta.url))

export function withCopyOfBuild(work: (copy: string) => void): void {
  // The copy lies beside the build, so that its tests find the packages and the files of the repository.
  const copy = mkdtempSync(path.join(BUILD, '../.build-mutation-'))
  try {
    cpSync(BUILD, copy, { recursive: true, filter: file => !/\.(map|d\.ts)$/.test(file) })
    work(copy)
  } finally {
    rmSync(copy, { recursive: true, force: true })
  }
}
