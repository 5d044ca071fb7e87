// The limits that file systems put on topic names, beyond the rules of protocol/topic-names.ts.
import { INTERNAL_TOPICS, METADATA_TOPIC } from '../../../protocol/constants.ts'
import { isDeviceName, NameRule } from '../../../protocol/file-names.ts'
import type { MetadataImage } from '../../metadata/image.ts'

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
