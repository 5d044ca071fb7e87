// Reads and changes the state that features have in the metadata log. It consists of entries: ConfigRecords of resource
// types that no client can name, so that every release and Kafka's tools can read the log. Kafka's types are powers of two.
import type { ConfigResource } from './delta.ts'
import type { MetadataImage } from './image.ts'
import { type MetadataRecord, recordAt } from './records.ts'

/** The value of a ConfigRecord has at most 32,767 bytes. */
const PIECE_LENGTH = 30_000

/** An entry whose value is JSON. Null stands for a missing entry. */
export interface Entry<Value> {
  /** Parses the value with each call. */
  read(image: MetadataImage): Value | null
  record(image: MetadataImage, value: Value | null): MetadataRecord
}

/** A resource whose entries all have the same type. */
export interface EntryTable<Value> {
  entry(name: string): Entry<Value>
  has(image: MetadataImage, name: string): boolean
  /** By name, the oldest entry first. */
  read(image: MetadataImage): Map<string, Value>
}

/** The entries of one resource type. */
export class FeatureState {
  readonly resourceType: number

  constructor(resourceType: number) {
    this.resourceType = resourceType
  }

  entry<Value>(resource: string, name: string): Entry<Value> {
    return {
      read: image => JSON.parse(this.texts(image, resource).get(name) ?? 'null'),
      record: (image, value) => this.record(image, resource, name, value === null ? null : JSON.stringify(value))
    }
  }

  table<Value>(resource: string): EntryTable<Value> {
    return {
      entry: name => this.entry(resource, name),
      has: (image, name) => this.texts(image, resource).has(name),
      read: image => new Map(Array.from(this.texts(image, resource), ([name, json]) => [name, JSON.parse(json)]))
    }
  }

  /** The values of a resource as they are stored, by name. */
  texts(image: MetadataImage, resource: string): ReadonlyMap<string, string> {
    return image.configs(this.resourceType, resource)
  }

  /** Stores a text as it is. Null removes the entry. */
  record(image: MetadataImage, resourceName: string, name: string, value: string | null): MetadataRecord {
    const { resourceType } = this
    return recordAt(image.metadataVersion, 'ConfigRecord', { resourceType, resourceName, name, value })
  }

  removals(image: MetadataImage, resource: string): MetadataRecord[] {
    return Array.from(this.texts(image, resource).keys(), name => this.record(image, resource, name, null))
  }

  allRemovals(image: MetadataImage): MetadataRecord[] {
    return [...this.among(image.configResources())].flatMap(resource => this.removals(image, resource))
  }

  /** The names of its resources that begin with `prefix`, without the prefix. `resources` come from an image or a delta. */
  *among(resources: Iterable<ConfigResource>, prefix = ''): Generator<string> {
    for (const { resourceType, resourceName } of resources) {
      if (resourceType === this.resourceType && resourceName.startsWith(prefix)) yield resourceName.slice(prefix.length)
    }
  }

  isAmong(resources: readonly ConfigResource[], resource: string): boolean {
    return resources.some(each => each.resourceType === this.resourceType && each.resourceName === resource)
  }
}

/** Soft-deleted and purged topics, and the progress and the pauses of topic replacements. */
export const UNDELETE_STATE = new FeatureState(99)
/** The object store: its owner, remote logs, backups, restores and deletions. Also the last quorum recovery. */
export const STORE_STATE = new FeatureState(100)
/** Mirrors, with their sealed secrets, topics, stopped partitions and copied group settings. */
export const MIRROR_STATE = new FeatureState(101)
/** The topics of the share groups that have dead letters or are paused. */
export const QUEUE_STATE = new FeatureState(102)
/** The topics whose replicas follow the machines, how the quorum grows, and whether
 *  min.insync.replicas=1 was chosen. */
export const REPLICA_STATE = new FeatureState(103)

/** Splits ASCII text into values that fit into an entry each. */
export function splitValue(text: string): string[] {
  const length = Math.ceil(text.length / PIECE_LENGTH)
  return Array.from({ length }, (_, at) => text.slice(at * PIECE_LENGTH, (at + 1) * PIECE_LENGTH))
}

/** Joins the pieces up to the first missing one. */
export function joinValue(pieceAt: (index: number) => string | null): string {
  let text = ''
  for (let index = 0; ; index++) {
    const piece = pieceAt(index)
    if (piece === null) return text
    text += piece
  }
}
