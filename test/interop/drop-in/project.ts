// The directory of an application. Its packages can be links, which cost less than an installation.
import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { writeClientPackage } from '../../../scripts/client-package/contents.ts'
import { run } from '../../../scripts/kafka/process.ts'
import { type Contents, temporaryDirectory } from '../../harness/directories.ts'
import { repository } from '../frame/cache.ts'

export const LIMIT = { limitMs: 600_000 }
const PROGRAM_LIMIT_MS = 240_000

type Variables = Record<string, string>

export class Project {
  readonly folder: string
  readonly #env: Variables
  /** The command that starts Node.js. */
  launcher: readonly [string, ...string[]] = [process.execPath]

  constructor(files: Contents, env: Variables = {}) {
    this.folder = temporaryDirectory({ 'package.json': '{ "name": "shop", "private": true }', ...files })
    this.#env = env
  }

  /** Returns the standard output. */
  async run(command: string, args: readonly string[], env: Variables = {}): Promise<string> {
    const options = { cwd: this.folder, env: { NO_COLOR: '1', ...this.#env, ...env }, limitMs: PROGRAM_LIMIT_MS }
    const { code, stdout, stderr } = await run(command, [...args], options)
    assert.equal(code, 0, `${args.join(' ')}\n${stderr.slice(-3500)}\n${stdout.slice(-2000)}`)
    return stdout
  }

  node(args: readonly string[], env?: Variables): Promise<string> {
    const [command, ...first] = this.launcher
    return this.run(command, [...first, ...args], env)
  }

  link(name: string, target: string): this {
    const path = join(this.folder, 'node_modules', name)
    mkdirSync(dirname(path), { recursive: true })
    symlinkSync(target, path, 'junction')
    return this
  }

  withMoldauAndStock(): this {
    return this.link('moldau', repository).link('kafkajs', join(repository, 'node_modules/kafkajs'))
  }

  /** npm and yarn name the directory after the alias, and pnpm after the package. */
  withClientPackage(directory: 'kafkajs' | 'moldau-kafkajs'): this {
    const path = join(this.folder, 'node_modules', directory)
    writeClientPackage(path)
    return directory === 'kafkajs' ? this : this.link('kafkajs', path)
  }
}
