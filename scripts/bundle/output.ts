// Collects the files of build/bin/ in memory, and notes whose code each of them contains.
import { basename } from 'node:path'
import { type BuildOptions, build } from 'esbuild'
import { packagesIn } from '../release/notices.ts'
import { ROOT } from './places.ts'

export class Output {
  /** The texts by file name. */
  readonly files = new Map<string, string>()
  readonly contents: Record<string, readonly string[]> = {}

  /** `label` names the resulting files in the licence notices. */
  async bundle(label: string, options: BuildOptions): Promise<void> {
    const { outputFiles, metafile } = await build({
      absWorkingDir: ROOT,
      bundle: true,
      // Applications pass the package's files through bundlers and test runners, which learn new syntax late.
      target: 'es2025',
      logLevel: 'warning',
      ...options,
      write: false,
      metafile: true
    })
    for (const { path, text } of outputFiles) this.files.set(basename(path), text)
    this.contents[label] = packagesIn(metafile)
  }
}
