// Writes the sections of a snapshot, except those that the previous snapshot has with the same content.
import { createHash } from 'node:crypto'
import type { PackExtent, PackWriter } from '../../../../storage/remote/packs.ts'
import { encodeSection } from '../stored/snapshots.ts'
import type { Rests } from './rests.ts'

/** A section is encoded in one turn of the event loop. */
const ITEMS_PER_SECTION = 128

export class Sections {
  /** By the digest of the content. */
  readonly extents = new Map<string, PackExtent>()
  readonly #packs: PackWriter
  readonly #previous: ReadonlyMap<string, PackExtent> | undefined

  constructor(packs: PackWriter, previous: ReadonlyMap<string, PackExtent> | undefined) {
    this.#packs = packs
    this.#previous = previous
  }

  async add(content: unknown): Promise<PackExtent> {
    const json = JSON.stringify(content)
    const digest = createHash('sha256').update(json).digest('base64')
    const extent = this.#previous?.get(digest) ?? (await this.#packs.add(encodeSection(json), null))
    this.extents.set(digest, extent)
    return extent
  }

  async addAll(items: readonly unknown[], rests: Rests): Promise<PackExtent[]> {
    const extents: PackExtent[] = []
    for (let at = 0; at < items.length; at += ITEMS_PER_SECTION) {
      extents.push(await this.add(items.slice(at, at + ITEMS_PER_SECTION)))
      await rests.takeIfDue()
    }
    return extents
  }
}
