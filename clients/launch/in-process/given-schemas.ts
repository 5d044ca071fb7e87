// The option `schemas` of startBroker() and startCluster(): reads the schemas, and registers them in the given order.
import { fileURLToPath } from 'node:url'
import { SCHEMA_TYPES, type SchemaType } from '../../../protocol/schema-formats/base/format.ts'
import type { RegistryClient } from '../../operations/schemas/client.ts'
import { declaredNames } from '../../operations/schemas/declarations.ts'
import {
  type FileOptions,
  isFile,
  type Registered,
  readSchemaFile,
  type SchemaFile,
  schemaOfText
} from '../../operations/schemas/files.ts'
import { registerAll } from '../../operations/schemas/registration.ts'
import { checkOptions, checkValue, isObject, refuse } from './arguments.ts'

/** A file as a path or URL, the text of a schema, an Avro or JSON Schema as an object, or a `DescribedSchema`. */
export type GivenSchema = string | URL | DescribedSchema | object

export interface DescribedSchema {
  readonly schema: string | URL | object
  readonly schemaType?: SchemaType
  /** References to subjects registered earlier. The default version is the latest. */
  readonly references?: readonly { readonly name: string; readonly subject: string; readonly version?: number }[]
}

/** Schemas by subject. An array holds the versions of a subject, oldest first. */
export type GivenSchemas = Readonly<Record<string, GivenSchema | readonly GivenSchema[]>>

const isUrl = (value: unknown): value is URL => Object.prototype.toString.call(value) === '[object URL]'
const isReference = (value: unknown): boolean =>
  isObject(value) && typeof value.name === 'string' && typeof value.subject === 'string'
const isSchema = (value: unknown): boolean =>
  typeof value === 'string' || isUrl(value) || isObject(value) || Array.isArray(value)

const RULES = {
  schema: ['a file, a text or an object', isSchema],
  schemaType: [`one of ${SCHEMA_TYPES.join(', ')}`, value => SCHEMA_TYPES.includes(value as SchemaType)],
  references: ['a list of { name, subject, version }', value => Array.isArray(value) && value.every(isReference)]
} satisfies Parameters<typeof checkOptions>[2]

export async function registerGiven(client: RegistryClient, schemas: GivenSchemas): Promise<void> {
  /** A schema that is not from a file has no neighbours, so it refers to the earlier ones by their names. */
  const earlier = new Map<string, Registered>()
  for (const [subject, given] of Object.entries(schemas)) {
    for (const each of Array.isArray(given) ? given : [given]) {
      const file = await fileOf(subject, each, earlier)
      const { version } = (await registerAll(client, file)).at(-1)!
      const [name] = declaredNames(file.text, file.type) ?? []
      if (name !== undefined) earlier.set(name, { subject, version })
    }
  }
}

async function fileOf(subject: string, given: unknown, earlier: ReadonlyMap<string, Registered>): Promise<SchemaFile> {
  const title = `schemas['${subject}']`
  checkValue('schemas', `'${subject}'`, given, RULES.schema)
  const isDescribed = isObject(given) && 'schema' in given
  if (isDescribed) checkOptions(title, given, RULES, 'field')
  const { schema, schemaType, references = [] } = (isDescribed ? given : { schema: given }) as object as DescribedSchema
  const named = references.map(({ name, subject, version }): [string, Registered] => [
    name,
    { subject, version: version ?? 'latest' }
  ])
  const options: FileOptions = { type: schemaType, references: new Map(named) }
  if (isUrl(schema)) return await readSchemaFile(fileURLToPath(schema.href), subject, options)
  if (typeof schema === 'string' && isFile(schema)) return await readSchemaFile(schema, subject, options)
  if (typeof schema === 'string' && !/[{";]/.test(schema))
    refuse(title, `there is no file '${schema}' in ${process.cwd()}`)
  const text = typeof schema === 'string' ? schema : JSON.stringify(schema)
  return await schemaOfText(
    text,
    { title, path: null, subject },
    { ...options, references: new Map([...earlier, ...named]) }
  )
}
