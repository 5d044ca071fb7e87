// The language for message schemas: field types, version ranges, tags and defaults. A schema is plain data that covers
// all versions. The TypeScript types and the codecs are both derived from the schema (compile.ts, interpret.ts).

import type { Cursor } from './cursor.ts'
import type { Sink } from './sink.ts'
import { type Uuid, ZERO_UUID } from './types.ts'

export { ARRAY_ELEMENTS_MAX, INT64_MAX, TAGGED_FIELDS_MAX } from './limits.ts'

export type Kind =
  | 'bool'
  | 'i8'
  | 'i16'
  | 'u16'
  | 'i32'
  | 'u32'
  | 'i64'
  | 'i64max'
  | 'hash64'
  | 'f64'
  | 'uuid'
  | 'text'
  | 'bytes'
  | 'records'
  | 'array'
  | 'struct'

interface Shape {
  readonly kind: Kind
  /** First and last version with this field. */
  readonly from: number
  readonly upto: number
  /** First and last version in which the field may be null. If the field is never null, nullFrom is Infinity. */
  readonly nullFrom: number
  readonly nullUpto: number
  /** Tag number (KIP-482), or -1 for an untagged field. */
  readonly tagNumber: number
  /** The default value, which decoding also returns at versions without the field. The default of a struct is null, or
   *  undefined for "a struct whose fields all have their defaults". The default of an array is null or []. */
  readonly fallback: unknown
  readonly element: Field | null
  readonly fields: Fields | null
  /** The length prefix is never compact, even in flexible versions (client id of the request header). */
  readonly rigid: boolean
}

/** A field. T is the type that decoding returns, D the type that encoding accepts. Each method returns a new field. */
export class Field<T = unknown, D = T> {
  declare readonly decoded: T
  declare readonly draft: D
  readonly shape: Shape

  constructor(shape: Shape) {
    this.shape = shape
  }

  /** Sets the first version with this field. */
  since(version: number): Field<T, D> {
    return new Field({ ...this.shape, from: version })
  }

  /** Sets the last version with this field. */
  until(version: number): Field<T, D> {
    return new Field({ ...this.shape, upto: version })
  }

  /** Allows null in these versions. Does not change the default. */
  orNull(since = 0, until = Number.POSITIVE_INFINITY): Field<T | null, D | null> {
    return new Field({ ...this.shape, nullFrom: since, nullUpto: until })
  }

  /** Makes this a tagged field, which is written only if it differs from its default. */
  tag(number: number, since: number): Field<T, D> {
    return new Field({ ...this.shape, tagNumber: number, from: since })
  }

  default(value: D): Field<T, D> {
    return new Field({ ...this.shape, fallback: value })
  }

  /** Keeps the classic length prefix in flexible versions too. */
  neverCompact(): Field<T, D> {
    return new Field({ ...this.shape, rigid: true })
  }
}

export interface Fields {
  readonly [name: string]: Field
}

/** The result of decoding: all fields are present. */
export type Decoded<F extends Fields> = { -readonly [K in keyof F]: F[K]['decoded'] }
/** The input of encoding: an omitted field has its default value. */
export type Draft<F extends Fields> = { readonly [K in keyof F]?: F[K]['draft'] | undefined }

function scalar<T>(kind: Kind, fallback: unknown): Field<T> {
  return new Field<T>({
    kind,
    from: 0,
    upto: Number.POSITIVE_INFINITY,
    nullFrom: Number.POSITIVE_INFINITY,
    nullUpto: Number.POSITIVE_INFINITY,
    tagNumber: -1,
    fallback,
    element: null,
    fields: null,
    rigid: false
  })
}

export const EMPTY_BYTES: Buffer = Buffer.alloc(0)

export const bool = scalar<boolean>('bool', false)
export const i8 = scalar<number>('i8', 0)
export const i16 = scalar<number>('i16', 0)
export const u16 = scalar<number>('u16', 0)
export const i32 = scalar<number>('i32', 0)
export const u32 = scalar<number>('u32', 0)
/** An int64 that is decoded as a number. Values beyond +-(2^53-1) are malformed. */
export const i64 = scalar<number>('i64', 0)
/** An int64 in which 2^63-1 means "no limit" and is decoded as INT64_MAX. */
export const i64max = scalar<number>('i64max', 0)
/** All 64 bits as a bigint, for hashes. Not used on hot paths. */
export const hash64 = scalar<bigint>('hash64', 0n)
export const f64 = scalar<number>('f64', 0)
export const uuid = scalar<Uuid>('uuid', ZERO_UUID)
export const text = scalar<string>('text', '')
/** Decoding returns a view of the received bytes. Encoding copies the bytes. */
export const bytes = scalar<Buffer>('bytes', EMPTY_BYTES)
/** Record batches. Decoding returns a view of the received bytes. Encoding does not copy the bytes, and also accepts
 *  them as several buffers. */
export const records = (scalar<Buffer>('records', null) as Field<Buffer, Buffer | readonly Buffer[]>).orNull()

export function struct<F extends Fields>(fields: F): Field<Decoded<F>, Draft<F>> {
  const { shape } = scalar('struct', undefined)
  return new Field<Decoded<F>, Draft<F>>({ ...shape, fields })
}

export function array<T, D>(element: Field<T, D>): Field<T[], readonly D[]>
export function array<F extends Fields>(fields: F): Field<Decoded<F>[], readonly Draft<F>[]>
export function array(of: Field | Fields): Field<unknown[], readonly unknown[]> {
  const element = of instanceof Field ? of : struct(of)
  return new Field({ ...scalar('array', []).shape, element })
}

/** Reads and writes a message at one version. */
export interface Codec<T = unknown, D = T> {
  read(cursor: Cursor): T
  write(sink: Sink, draft: D): void
}

/** The schema of a request, response, header or record, with its range of versions. */
export interface Message<F extends Fields = Fields> {
  readonly name: string
  /** Lowest and highest version, inclusive. */
  readonly versions: readonly [number, number]
  /** First version with compact lengths and tagged fields (KIP-482), or null. */
  readonly flexibleFrom: number | null
  readonly fields: F
  /** Cached codecs by version, filled by compile.ts. */
  readonly codecs: Codec[]
}

export function message<F extends Fields>(facts: Omit<Message<F>, 'codecs'>): Message<F> {
  return { ...facts, codecs: [] }
}

export type Listener = 'broker' | 'controller'

/** An API: the schemas of its request and response. */
export interface Api<Q extends Fields = Fields, S extends Fields = Fields> {
  readonly key: number
  readonly name: string
  /** Lowest and highest offered version. */
  readonly versions: readonly [number, number]
  /** An additional unstable version, which a broker offers only if unstable.api.versions.enable is set. */
  readonly unstable: number | null
  readonly flexibleFrom: number | null
  readonly listeners: readonly Listener[]
  readonly request: Message<Q>
  readonly response: Message<S>
}

export function api<Q extends Fields, S extends Fields>(facts: {
  key: number
  name: string
  versions: readonly [number, number]
  unstable?: number
  flexibleFrom: number | null
  listeners: readonly Listener[]
  request: Q
  response: S
}): Api<Q, S> {
  const { key, name, flexibleFrom, listeners, unstable = null } = facts
  const versions = [facts.versions[0], unstable ?? facts.versions[1]] as const
  return {
    key,
    name,
    versions: facts.versions,
    unstable,
    flexibleFrom,
    listeners,
    request: message({ name: `${name} request`, versions, flexibleFrom, fields: facts.request }),
    response: message({ name: `${name} response`, versions, flexibleFrom, fields: facts.response })
  }
}

export type RequestOf<A extends Api> = Decoded<A['request']['fields']>
export type ResponseOf<A extends Api> = Decoded<A['response']['fields']>
export type RequestDraft<A extends Api> = Draft<A['request']['fields']>
export type ResponseDraft<A extends Api> = Draft<A['response']['fields']>
export type RecordOf<M extends Message> = Decoded<M['fields']>
export type RecordDraft<M extends Message> = Draft<M['fields']>

/** Whether the version has the field. */
export function isPresent(field: Field, version: number): boolean {
  return version >= field.shape.from && version <= field.shape.upto
}

export function isNullable(field: Field, version: number): boolean {
  return version >= field.shape.nullFrom && version <= field.shape.nullUpto
}

export function isFlexible(of: Message, version: number): boolean {
  return of.flexibleFrom !== null && version >= of.flexibleFrom
}

/** Whether the version exists. The unstable version counts too. */
export function isKnownVersion(of: Message, version: number): boolean {
  return version >= of.versions[0] && version <= of.versions[1]
}

/** The default value of a field. Arrays and structs are created for each call, because callers may change them. */
export function defaultOf(field: Field): unknown {
  const { kind, fallback, fields } = field.shape
  if (fallback === null) return null
  if (kind === 'array') return []
  if (kind !== 'struct') return fallback
  const whole: Record<string, unknown> = {}
  for (const [name, inner] of Object.entries(fields as Fields)) whole[name] = defaultOf(inner)
  return whole
}

/** Whether the value equals the field's default. Tagged fields with their default value are not written. */
export function isDefault(field: Field, value: unknown): boolean {
  const { kind, fallback, fields } = field.shape
  if (value === undefined) return true
  if (fallback === null || value === null) return value === fallback
  if (kind === 'array' || kind === 'bytes') return (value as { length: number }).length === 0
  if (kind !== 'struct') return value === fallback
  const inner = value as Record<string, unknown>
  return Object.entries(fields as Fields).every(([name, part]) => isDefault(part, inner[name]))
}

const FIXED_BYTES: { readonly [K in Kind]?: number } = {
  bool: 1,
  i8: 1,
  i16: 2,
  u16: 2,
  i32: 4,
  u32: 4,
  i64: 8,
  i64max: 8,
  hash64: 8,
  f64: 8,
  uuid: 16
}

/** Size of a field with a fixed size, otherwise 0. */
export function fixedBytes(field: Field): number {
  return FIXED_BYTES[field.shape.kind] ?? 0
}

/** Minimum size of a value. Used to check an array's length before memory is allocated. */
export function leastBytes(field: Field, version: number, flexible: boolean): number {
  const { kind, fields, rigid } = field.shape
  if (kind !== 'struct') {
    const prefix = kind === 'text' ? 2 : 4
    return fixedBytes(field) || (flexible && !rigid ? 1 : prefix)
  }
  if (isNullable(field, version)) return 1
  let sum = flexible ? 1 : 0
  for (const inner of Object.values(fields as Fields)) {
    if (isPresent(inner, version) && inner.shape.tagNumber < 0) sum += leastBytes(inner, version, flexible)
  }
  return sum
}
