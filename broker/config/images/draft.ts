// The settings as the user gave them, before they are validated, and the values that are derived from them.
import type { Files } from '../../../storage/files/files.ts'
import { failSetting } from '../security-properties.ts'
import { readList } from '../settings/setting.ts'
import type { Environment } from '../sources/environment.ts'
import { decodeText } from '../sources/file-text.ts'
import { BUILT_IN, type Given } from '../sources/sources.ts'

export type Disk = Pick<Files, 'readFile' | 'stat' | 'readdir'>

export interface WrittenListener {
  readonly name: string
  /** '' if the settings give none. */
  readonly protocol: string
  readonly host: string
  readonly port: string
}

export class Draft {
  readonly derived = new Map<string, Given>()
  readonly warnings: string[] = []
  /** The variables that are not settings themselves, and have had their effect. */
  readonly usedVariables = new Set<string>()
  readonly env: Environment
  readonly #values: ReadonlyMap<string, Given>

  constructor(values: ReadonlyMap<string, Given>, env: Environment) {
    this.#values = values
    this.env = env
  }

  /** Null if the user has not given the setting. */
  originOf(key: string): string | null {
    const origin = (this.derived.get(key) ?? this.#values.get(key))?.origin ?? BUILT_IN
    return origin === BUILT_IN ? null : origin
  }

  /** The given or derived value, or ''. */
  text(key: string): string {
    const given = this.derived.get(key) ?? (this.originOf(key) === null ? undefined : this.#values.get(key))
    return given?.text.trim() ?? ''
  }

  list(key: string): readonly string[] {
    return readList(this.text(key))
  }

  get keys(): string[] {
    return [...this.#values.keys()].filter(key => this.originOf(key) !== null)
  }

  /** Sets a value unless the setting has one. */
  fill(key: string, text: string, origin = BUILT_IN): void {
    if (this.text(key) === '') this.derived.set(key, { text, origin })
  }

  /** The value of a variable that is not a setting, or ''. */
  use(name: string): string {
    this.usedVariables.add(name)
    return this.env[name] ?? ''
  }

  /** Leaves out malformed entries, which endpoints.ts refuses later. */
  listeners(key = 'listeners'): WrittenListener[] {
    const pairs = this.list('listener.security.protocol.map').map(each => each.toUpperCase().split(/\s*:\s*/))
    return this.list(key).flatMap(text => {
      const [, written, host = '', port = ''] = /^([\w-]+):\/\/(.*):(\d+)$/.exec(text) ?? []
      if (written === undefined) return []
      const name = written.toUpperCase()
      const implied = /^(SASL_)?(SSL|PLAINTEXT)$/.test(name) ? name : ''
      return [{ name, host, port, protocol: pairs.findLast(([each]) => each === name)?.[1] ?? implied }]
    })
  }

  /** The listeners that this node serves, and the listener of the controllers, to which it may only connect. */
  get usedListeners(): Pick<WrittenListener, 'name' | 'protocol'>[] {
    const own = this.listeners()
    const outgoing = this.controllerNames.slice(0, 1).filter(name => !own.some(each => each.name === name))
    const map = this.list('listener.security.protocol.map').map(each => each.toUpperCase().split(/\s*:\s*/))
    return [...own, ...outgoing.map(name => ({ name, protocol: map.find(([each]) => each === name)?.[1] ?? '' }))]
  }

  get controllerNames(): string[] {
    return this.list('controller.listener.names').map(each => each.toUpperCase())
  }
}

/** The text of a file without its final line ends, as a shell reads it. Throws ERR_CONFIG. */
export async function readSecret(disk: Disk, path: string, origin: string): Promise<string> {
  const bytes = await disk.readFile(path).catch((error: Error) => failSetting(`${origin}: ${error.message}`))
  if (bytes === null) return failSetting(`${origin}: the file ${path} does not exist`)
  return decodeText(bytes, `${origin}: the file ${path}`).replace(/[\r\n]+$/, '')
}

/** A path that may not be examined counts as existing, so that its use fails with the reason. */
export async function exists(disk: Disk, path: string): Promise<boolean> {
  return (await disk.stat(path).catch(() => true)) !== null
}
