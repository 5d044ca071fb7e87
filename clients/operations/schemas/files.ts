// Reads a schema file together with the files that it imports: Protobuf's imports, the Avro types of neighbouring
// files, and the relative `$ref`s of JSON Schema.
import { readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { unescape as percentDecoded } from 'node:querystring'
import { decodeText } from '../../../broker/config/sources/file-text.ts'
import { contextOf, qualify, split } from '../../../broker/features/schemas/registry/subjects.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { SchemaError, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import { readInputFile } from '../input-file.ts'
import type { VersionName } from './client.ts'
import { declaredNames, typeOf } from './declarations.ts'
import { IMPORTS_MAX } from './references.ts'

export interface SchemaFile {
  /** For messages: the path, if there is one. */
  readonly title: string
  readonly subject: string
  readonly type: SchemaType
  readonly text: string
  readonly imports: readonly Import[]
}

export interface Registered {
  readonly subject: string
  readonly version: VersionName
}

/** Without a file, the registry must have the import. `advice` is for the case that it does not. */
export type Import = { readonly name: string; readonly subject: string } & (
  | { readonly file: SchemaFile }
  | { readonly file: null; readonly version: VersionName; readonly advice: string }
)

export interface FileOptions {
  readonly type?: SchemaType | undefined
  /** Directories that are searched for imports, before those around the file. */
  readonly importPaths?: readonly string[]
  /** Imports that are taken from the registry, by name. */
  readonly references?: ReadonlyMap<string, Registered>
}

const FILE_BYTES_MAX = 8 * 1024 * 1024

/** Pipes count too, as in `<(git show main:order.avsc)`. */
export function isFile(path: string): boolean {
  try {
    return !statSync(path).isDirectory()
  } catch {
    return false
  }
}

/** Runs `work`, and names the file in the error if the schema is wrong. */
export function inFile<T>(title: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    throw new MoldauError('ERR_MALFORMED', `${title}: ${error.message}`, { cause: error })
  }
}

export async function readSchemaFile(path: string, subject: string, options: FileOptions = {}): Promise<SchemaFile> {
  return await schemaOfText(textOf(path), { title: path, path, subject }, options)
}

interface Origin {
  readonly title: string
  /** Null if the text is from no file. */
  readonly path: string | null
  readonly subject: string
}

export async function schemaOfText(text: string, origin: Origin, options: FileOptions = {}): Promise<SchemaFile> {
  const type = options.type ?? typeOf(text, origin.path ?? '')
  const { importsOf } = await loadFormat(type)
  return new Reader(type, importsOf, origin, options).file(text, origin, [])
}

function textOf(path: string): string {
  const bytes = readInputFile(path, 'the schema file', 'ERR_USAGE')
  if (bytes.length > FILE_BYTES_MAX) throw new MoldauError('ERR_TOO_LARGE', `${path} has more than 8 MB`)
  const text = decodeText(bytes, path)
  if (text.trim() === '') throw new MoldauError('ERR_MALFORMED', `${path} is empty`)
  return text
}

interface Neighbour {
  readonly path: string
  readonly text: string
  /** Null if the file cannot be read as JSON. */
  readonly names: readonly string[] | null
}

class Reader {
  readonly #type: SchemaType
  readonly #importsOf: (text: string) => readonly string[]
  readonly #root: Origin
  readonly #options: FileOptions
  /** By the real path. */
  readonly #files = new Map<string, SchemaFile>()
  readonly #pathsByName = new Map<string, string>()
  readonly #neighbours = new Map<string, readonly Neighbour[]>()

  constructor(type: SchemaType, importsOf: (text: string) => readonly string[], root: Origin, options: FileOptions) {
    this.#type = type
    this.#importsOf = importsOf
    this.#root = root
    this.#options = options
  }

  /** `chain` has the files through which this one was reached. */
  file(text: string, { title, path, subject }: Origin, chain: readonly string[]): SchemaFile {
    const imports = new Map<string, Import>()
    const [id] = this.#type === 'JSON' ? (declaredNames(text, 'JSON') ?? []) : []
    for (const name of inFile(title, () => this.#importsOf(text))) {
      const found = this.#importNamed(name, id, path, path === null ? chain : [...chain, path])
      imports.set(found.name, found)
    }
    return { title, subject, type: this.#type, text, imports: [...imports.values()] }
  }

  /** `id` is the `$id` of the referrer, against which a `$ref` may be the `$id` of another file. */
  #importNamed(needed: string, id: string | undefined, referrer: string | null, chain: readonly string[]): Import {
    const given = this.#options.references?.get(needed)
    if (given !== undefined) return { name: needed, ...given, file: null, advice: '' }
    const found =
      this.#find(needed, referrer) ?? (URL.canParse(needed, id) ? this.#find(new URL(needed, id).href, referrer) : null)
    if (found === null) {
      return { name: needed, subject: needed, version: 'latest', file: null, advice: this.#adviceFor(referrer) }
    }
    const { name, path } = found
    const real = realpathSync(path)
    this.#checkImport(name, path, chain)
    const isByPath = this.#type === 'JSON' && !URL.canParse(name) && this.#root.path !== null
    const subject = isByPath ? relative(dirname(this.#root.path as string), path).replaceAll(sep, '/') : name
    const origin = { title: path, path, subject: qualify(subject, contextOf(this.#root.subject)) }
    const file = this.#files.get(real) ?? this.file(textOf(path), origin, chain)
    this.#files.set(real, file)
    return { name, subject: split(file.subject).name, file }
  }

  #checkImport(name: string, path: string, chain: readonly string[]): void {
    const refuse = (why: string): never => {
      throw new MoldauError('ERR_MALFORMED', `${this.#root.title}: ${why}`)
    }
    const isSame = (other: string): boolean => resolve(other) === resolve(path)
    if (chain.some(isSame))
      refuse(`a registry cannot hold files that import each other: ${[...chain, path].join(' -> ')}`)
    const earlier = this.#pathsByName.get(name) ?? path
    if (!isSame(earlier))
      refuse(`'${name}' stands for both ${earlier} and ${path}, but a name can mean only one schema`)
    if (this.#pathsByName.set(name, path).size > IMPORTS_MAX) refuse(`it has more than ${IMPORTS_MAX} imports`)
  }

  #find(name: string, referrer: string | null): { readonly name: string; readonly path: string } | null {
    const given = this.#options.importPaths ?? []
    const own = referrer === null ? [] : [dirname(referrer)]
    if (this.#type !== 'AVRO' && !URL.canParse(name)) {
      // The root of Protobuf's import paths is usually a directory above the file.
      const roots = this.#type === 'JSON' ? [...own, ...given] : [...given, ...withParents(this.#root.path), ...own]
      const path = roots.map(each => join(each, this.#type === 'JSON' ? percentDecoded(name) : name)).find(isFile)
      if (path !== undefined) return { name, path }
    }
    if (this.#type === 'PROTOBUF') return null
    const found = this.#declaring(name, this.#neighboursOf(referrer))
    if (found === undefined) return null
    // One reference brings all the types of an Avro file.
    return { name: found.names?.[0] ?? name, path: found.path }
  }

  /** Prefers a file that is about this name to one that has it inside. Never guesses between two different files. */
  #declaring(name: string, neighbours: readonly Neighbour[]): Neighbour | undefined {
    const outermost = neighbours.filter(each => each.names?.[0] === name)
    const [first, ...others] = outermost.length > 0 ? outermost : neighbours.filter(each => each.names?.includes(name))
    const other = others.find(each => each.text !== first?.text)
    if (other === undefined) return first
    const advice = `keep one of them, or take it from the registry with --reference ${name}=SUBJECT`
    throw new MoldauError('ERR_MALFORMED', `both ${first?.path} and ${other.path} define ${name}; ${advice}`)
  }

  #neighboursOf(referrer: string | null): readonly Neighbour[] {
    const listed = (directory: string, recursive: boolean): readonly Neighbour[] => {
      const key = `${recursive} ${directory}`
      const found = this.#neighbours.get(key) ?? neighboursIn(directory, recursive, this.#type)
      this.#neighbours.set(key, found)
      return found
    }
    const own = referrer === null ? [] : listed(dirname(referrer), false)
    const all = [...own, ...(this.#options.importPaths ?? []).flatMap(each => listed(each, true))]
    return all.filter(each => referrer === null || resolve(each.path) !== resolve(referrer))
  }

  #adviceFor(referrer: string | null): string {
    if (referrer === null) return ''
    const broken = this.#type === 'AVRO' ? this.#neighboursOf(referrer).find(each => each.names === null) : undefined
    return broken === undefined ? '; -I adds a directory to search' : `; ${broken.path} is not valid JSON`
  }
}

function withParents(path: string | null): readonly string[] {
  if (path === null) return []
  const directories = [dirname(path)]
  for (let last = dirname(path); resolve(last) !== resolve(last, '..'); last = join(last, '..')) {
    directories.push(join(last, '..'))
  }
  return directories
}

function neighboursIn(directory: string, recursive: boolean, type: SchemaType): readonly Neighbour[] {
  let names: string[]
  try {
    names = readdirSync(directory, { recursive, encoding: 'utf8' })
  } catch (cause) {
    throw new MoldauError('ERR_USAGE', `${directory} is not a directory that can be read`, { cause })
  }
  const suffix = type === 'AVRO' ? /\.avsc$/i : /\.json$/i
  // macOS leaves files named ._NAME in archives and on foreign disks.
  const paths = names.filter(each => suffix.test(each) && !/(^|[/\\])\._/.test(each)).map(each => join(directory, each))
  return paths.sort().map(path => {
    try {
      const text = textOf(path)
      return { path, text, names: declaredNames(text, type) }
    } catch (error) {
      if (isFailure(error)) return { path, text: '', names: null }
      throw error
    }
  })
}

/** The file and all that it imports from files, each after its own imports. */
export function inImportOrder(root: SchemaFile): readonly SchemaFile[] {
  const ordered = new Set<SchemaFile>()
  const add = (file: SchemaFile): void => {
    for (const each of file.imports) if (each.file !== null && !ordered.has(each.file)) add(each.file)
    ordered.add(file)
  }
  add(root)
  return [...ordered]
}
