// The records of the topic `_schemas`, in Confluent's format. Compaction compares the bytes of keys, so the order of
// their fields is part of the format.
import type { RecordDraft } from '../../../../protocol/records/builder.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { SCHEMA_TYPES } from '../../../../protocol/schema-formats/base/format.ts'
import { type Config, configIn, type Mode, modeIn } from './config.ts'
import { type Content, type Fields, INT32_MAX, isFields, metadataIn, referencesIn, ruleSetIn } from './content.ts'
import { RegistryError } from './errors.ts'
import { qualify } from './subjects.ts'

export interface Version extends Content {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted: boolean
  readonly timestampMs: number
  /** False for a text that was imported, or that another registry has written. */
  readonly isOwnPrint: boolean
}

/** Null removes a config or a mode. */
export type Change =
  | { readonly kind: 'version'; readonly version: Version }
  | { readonly kind: 'remove-version'; readonly subject: string; readonly version: number }
  /** Soft-deletes the versions up to `version`. */
  | { readonly kind: 'delete-subject'; readonly subject: string; readonly version: number }
  /** Removes the soft-deleted versions. Only other registries write this. */
  | { readonly kind: 'clear'; readonly scope: string }
  | { readonly kind: 'config'; readonly scope: string; readonly config: Config | null }
  | { readonly kind: 'mode'; readonly scope: string; readonly mode: Mode | null }
  | { readonly kind: 'context'; readonly context: string; readonly exists: boolean }
  /** Keeps an id from being given again after compaction has removed its schema. */
  | { readonly kind: 'highest-id'; readonly context: string; readonly id: number }

/** Marks moldau's records. Its value is different for each batch. */
const WRITER_HEADER = 'moldau.writer'
const IMPORTED_HEADER = 'moldau.imported'
/** The highest id is the value of a NOOP record with this subject, which other registries skip. */
const HIGHEST_ID = '__highest_id'
const TENANT = 'default'

/** A record without what depends on its batch. */
export interface Entry {
  readonly key: string
  readonly value: string | null
  readonly isImported: boolean
}

export function entryOf(change: Change): Entry {
  const value = valueOfChange(change)
  const isImported = change.kind === 'version' && !change.version.isOwnPrint
  return { key: keyOf(change), value: value && JSON.stringify(value), isImported }
}

export function recordOf({ key, value, isImported }: Entry, writer: string, timestamp: number): RecordDraft {
  const headers = [{ key: WRITER_HEADER, value: Buffer.from(writer) }]
  if (isImported) headers.push({ key: IMPORTED_HEADER, value: Buffer.alloc(0) })
  return { timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value), headers }
}

export function keyOf(change: Change): string {
  const ofScope = (keytype: string, scope: string) => JSON.stringify({ keytype, subject: scope || undefined, magic: 0 })
  switch (change.kind) {
    case 'version':
    case 'remove-version': {
      const { subject, version } = change.kind === 'version' ? change.version : change
      return JSON.stringify({ keytype: 'SCHEMA', subject, version, magic: 1 })
    }
    case 'delete-subject':
      return ofScope('DELETE_SUBJECT', change.subject)
    case 'clear':
      return ofScope('CLEAR_SUBJECT', change.scope)
    case 'config':
      return ofScope('CONFIG', change.scope)
    case 'mode':
      return ofScope('MODE', change.scope)
    case 'context':
      return JSON.stringify({ keytype: 'CONTEXT', tenant: TENANT, context: change.context, magic: 0 })
    case 'highest-id':
      return ofScope('NOOP', HIGHEST_ID + change.context)
  }
}

function valueOfChange(change: Change): object | null {
  switch (change.kind) {
    case 'version':
      return valueOfVersion(change.version)
    case 'remove-version':
      return null
    case 'delete-subject':
      return { subject: change.subject, version: change.version }
    case 'clear':
      return { subject: change.scope || undefined }
    case 'config':
      return change.config && { subject: change.scope || undefined, ...change.config }
    case 'mode':
      return change.mode && { subject: change.scope || undefined, mode: change.mode }
    case 'context':
      return change.exists ? { tenant: TENANT, context: change.context } : null
    case 'highest-id':
      return { id: change.id }
  }
}

function valueOfVersion({ subject, version, id, schemaType, references, metadata, ruleSet, schema, deleted }: Version) {
  return {
    subject,
    version,
    id,
    schemaType: schemaType === 'AVRO' ? undefined : schemaType,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema,
    deleted
  }
}

/** Null for a record of another program. */
export function writerOf({ headers }: LogRecord): string | null {
  return headers.find(each => each.key === WRITER_HEADER)?.value?.toString() ?? null
}

/** What a record says. */
export interface Stored {
  /** Null for a record that changes nothing. */
  readonly change: Change | 'unreadable' | null
  readonly subject?: string | undefined
  /** Of a version, even an unreadable one. */
  readonly id?: number | undefined
  /** In Redpanda's keys: the offset that the writer has expected. */
  readonly seq?: number | undefined
}

export function storedIn(record: LogRecord): Stored {
  let known: Omit<Stored, 'change'> = {}
  try {
    const key: unknown = JSON.parse(record.key?.toString() ?? '')
    const value: unknown = record.value?.length ? JSON.parse(record.value.toString()) : null
    if (!isFields(key) || !(value === null || isFields(value))) return { change: 'unreadable' }
    const id = typeof value?.id === 'string' ? Number(value.id) : value?.id
    known = {
      subject: typeof key.subject === 'string' ? qualify(key.subject) : undefined,
      id: key.keytype === 'SCHEMA' && isNumber(id) ? id : undefined,
      seq: typeof key.seq === 'number' ? key.seq : undefined
    }
    return { ...known, change: changeOf(key, value, record) }
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof RegistryError) return { ...known, change: 'unreadable' }
    throw error
  }
}

const isNumber = (value: unknown): value is number =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) <= INT32_MAX

function changeOf(key: Fields, value: Fields | null, record: LogRecord): Change | 'unreadable' | null {
  const scope = typeof key.subject === 'string' ? qualify(key.subject) : ''
  switch (key.keytype) {
    case 'SCHEMA':
      if (!isNumber(key.version)) return 'unreadable'
      if (value === null) return { kind: 'remove-version', subject: scope, version: key.version }
      return versionIn(scope, key.version, value, record)
    case 'DELETE_SUBJECT':
      return isNumber(value?.version)
        ? { kind: 'delete-subject', subject: scope, version: value.version }
        : value && 'unreadable'
    case 'CLEAR_SUBJECT':
      return value && { kind: 'clear', scope }
    case 'CONFIG':
      return { kind: 'config', scope, config: value && configIn(value) }
    case 'MODE':
      return { kind: 'mode', scope, mode: value && modeIn(value.mode) }
    case 'CONTEXT':
      return typeof key.context === 'string'
        ? { kind: 'context', context: key.context, exists: value !== null }
        : 'unreadable'
    case 'NOOP':
      if (!scope.startsWith(HIGHEST_ID) || !isNumber(value?.id)) return null
      return { kind: 'highest-id', context: scope.slice(HIGHEST_ID.length), id: value.id }
    default:
      return value && 'unreadable'
  }
}

function versionIn(subject: string, number: number, value: Fields, record: LogRecord): Change | 'unreadable' {
  const { id, schema } = value
  const schemaType = SCHEMA_TYPES.find(each => each === (value.schemaType ?? 'AVRO'))
  if (!isNumber(id) || schemaType === undefined || typeof schema !== 'string') return 'unreadable'
  const version = {
    subject,
    version: number,
    id,
    schemaType,
    references: referencesIn(value.references),
    metadata: metadataIn(value.metadata),
    ruleSet: ruleSetIn(value.ruleSet),
    schema,
    deleted: value.deleted === true,
    timestampMs: record.timestamp,
    isOwnPrint: record.headers.length === 1 && record.headers[0]?.key === WRITER_HEADER
  }
  return { kind: 'version', version }
}
