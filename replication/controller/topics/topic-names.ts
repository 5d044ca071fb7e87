// Valid topic names (clients/.../internals/Topic.java). A name is used for directories and metrics, so it is short and
// has no special characters. Two names must not differ only in '.' and '_', because metrics cannot distinguish these
// characters. The file systems of the brokers may forbid more.
import { INTERNAL_TOPICS, METADATA_TOPIC } from '../../../protocol/constants.ts'
import { isDeviceName, NameRule } from '../../../protocol/file-names.ts'
import type { MetadataImage } from '../../metadata/image.ts'

const LONGEST_NAME = 249
const LEGAL = /^[a-zA-Z0-9._-]+$/

/** Null for a valid name, otherwise the error. */
export function topicNameRefusal(name: string): string | null {
  if (name === '') return 'the empty string is not a topic name'
  if (name === '.' || name === '..') return `Topic name is invalid: '${name}' means a directory`
  if (name.length > LONGEST_NAME)
    return `Topic name is invalid: ${name.length} characters, at most ${LONGEST_NAME} are allowed`
  if (!LEGAL.test(name))
    return `Topic name is invalid: '${name}' has characters other than a-z, A-Z, 0-9, '.', '_' and '-'`
  if (name === METADATA_TOPIC) return `Topic name is invalid: '${name}' belongs to the cluster's metadata`
  return null
}

/** Returns a key that is equal for two topic names exactly if they collide, that is, differ only in '.' and '_'. */
export function collisionKey(name: string): string {
  return name.replaceAll('.', '_')
}

export function mayCollide(name: string): boolean {
  return /[._]/.test(name)
}

/** The names that new topics must not have because of the file systems of the brokers. Every registered broker counts,
 *  because a partition can be moved to any of them. */
export class DirectoryNames {
  readonly #ignoresCase: number | undefined
  readonly #reservesDeviceNames: number | undefined
  /** Topic names by their lower case. Internal topics count before they exist. */
  readonly #taken = new Map<string, string>()

  constructor({ brokers, topicsByName }: Pick<MetadataImage, 'brokers' | 'topicsByName'>) {
    const brokerWith = (rule: number) => [...brokers.values()].find(each => each.nameRules & rule)?.brokerId
    this.#ignoresCase = brokerWith(NameRule.IGNORES_CASE)
    this.#reservesDeviceNames = brokerWith(NameRule.RESERVES_DEVICE_NAMES)
    if (this.#ignoresCase === undefined) return
    for (const name of [...topicsByName.keys(), ...INTERNAL_TOPICS, METADATA_TOPIC]) this.add(name)
  }

  add(name: string): void {
    this.#taken.set(name.toLowerCase(), name)
  }

  /** Null if all brokers can store a new topic with this name, otherwise the error. */
  refusal(name: string): string | null {
    const other = this.#taken.get(name.toLowerCase()) ?? name
    if (this.#ignoresCase !== undefined && other !== name) {
      const why = `the file system of broker ${this.#ignoresCase} ignores case, so both would have the same directories`
      return `Topic '${name}' collides with existing topic: ${other} (${why})`
    }
    if (this.#reservesDeviceNames !== undefined && isDeviceName(`${name}-0`)) {
      const why = `Windows reserves names that begin with '${name.slice(0, name.indexOf('.') + 1)}' for a device`
      return `Topic name is invalid: '${name}' cannot be stored by broker ${this.#reservesDeviceNames}, because ${why}`
    }
    return null
  }
}
