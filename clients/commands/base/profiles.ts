// The saved profiles. Each is a file NAME.properties with the settings of a Kafka client, and the file `default` has
// the name of the one that applies without a flag.
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join, posix, win32 } from 'node:path'
import { readSettingsFile } from '../../../broker/config/sources/file-text.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { readInputFile } from '../../operations/input-file.ts'
import { hintFor } from '../../operations/requests/topics.ts'
import { onDisk, replaceFile } from '../../operations/secure/private-files.ts'

export const PROFILE_VARIABLE = 'MOLDAU_PROFILE'
export const DIRECTORY_VARIABLE = 'MOLDAU_PROFILES_DIR'
const SUFFIX = '.properties'
const OWNER_ONLY = 0o700

/** Null if the environment names no home. The user database is not asked, so that a service or a test with an empty
 *  environment never gets a person's cluster. */
export function profilesDirectory(env: NodeJS.ProcessEnv, platform: NodeJS.Platform): string | null {
  if (env[DIRECTORY_VARIABLE]) return env[DIRECTORY_VARIABLE]
  if (platform === 'win32') return env.APPDATA ? win32.join(env.APPDATA, 'moldau', 'profiles') : null
  // The XDG specification says to ignore a relative path.
  if (env.XDG_CONFIG_HOME?.startsWith('/')) return posix.join(env.XDG_CONFIG_HOME, 'moldau', 'profiles')
  const below = platform === 'darwin' ? 'Library/Application Support' : '.config'
  return env.HOME ? posix.join(env.HOME, below, 'moldau', 'profiles') : null
}

export class Profiles {
  readonly #directory = profilesDirectory(process.env, process.platform)

  names(): readonly string[] {
    const directory = this.#directory
    if (directory === null || !existsSync(directory)) return []
    const files = onDisk(directory, () => readdirSync(directory)).filter(each => each.endsWith(SUFFIX))
    return files.map(each => each.slice(0, -SUFFIX.length)).sort()
  }

  /** Throws if there is no such profile. `origin` says who named it, if not the command line. */
  pathOf(name: string, origin?: string): string {
    const names = this.names()
    if (names.includes(name)) return this.#path(name + SUFFIX)
    const hint = names.length === 0 ? "; 'moldau profile add' saves one" : hintFor(name, names)
    throw new MoldauError('ERR_UNKNOWN_NAME', `there is no profile '${name}'${origin ? ` (${origin})` : ''}${hint}`)
  }

  defaultName(): string | null {
    if (this.#directory === null || !existsSync(this.#path('default'))) return null
    const path = this.#path('default')
    return readSettingsFile(path, readInputFile(path, 'the default profile in')).text.trim() || null
  }

  setDefault(name: string | null): void {
    if (name !== null) replaceFile(this.#path('default'), `${name}\n`)
    else if (this.#directory !== null) this.#remove(this.#path('default'))
  }

  /** Returns the path of the file, which only its owner can read. */
  save(name: string, text: string): string {
    const directory = this.#path('')
    onDisk(directory, () => mkdirSync(directory, { recursive: true, mode: OWNER_ONLY }))
    replaceFile(this.#path(name + SUFFIX), text)
    return this.#path(name + SUFFIX)
  }

  delete(name: string): void {
    const path = this.pathOf(name)
    if (this.defaultName() === name) this.setDefault(null)
    this.#remove(path)
  }

  #remove(path: string): void {
    onDisk(path, () => rmSync(path, { force: true }))
  }

  #path(file: string): string {
    if (this.#directory !== null) return join(this.#directory, file)
    throw new MoldauError('ERR_CONFIG', `there is no home directory for profiles; set ${DIRECTORY_VARIABLE}`)
  }
}
