// Counts the error codes in the responses of one API, as Kafka's RequestMetrics does: once for the response, topic,
// partition or other element that has a code, and NONE too. The schema says where a response has codes.
import { type Api, type Fields, isPresent } from '../../protocol/schema.ts'

/** Where the codes of a struct are, at one version. */
interface Places {
  readonly hasErrorCode: boolean
  /** Fields such as `acknowledgeErrorCode`. */
  readonly otherCodes: readonly string[]
  readonly lists: readonly { readonly name: string; readonly places: Places }[]
}

interface Struct {
  readonly errorCode?: number
  readonly [name: string]: unknown
}

export class ErrorCounts {
  readonly #api: Api
  /** By version. */
  readonly #places: Places[] = []
  #none = 0
  readonly #others = new Map<number, number>()

  constructor(api: Api) {
    this.#api = api
  }

  /** The codes that have occurred, each with its count. */
  get all(): (readonly [errorCode: number, count: number])[] {
    return this.#none > 0 ? [[0, this.#none], ...this.#others] : [...this.#others]
  }

  /** `response` may be a draft, in which an omitted code is NONE. */
  count(version: number, response: object): void {
    this.#places[version] ??= placesIn(this.#api.response.fields, version)
    this.#walk(this.#places[version], response as Struct)
  }

  add(errorCode = 0): void {
    if (errorCode === 0) this.#none++
    else this.#others.set(errorCode, (this.#others.get(errorCode) ?? 0) + 1)
  }

  #walk({ hasErrorCode, otherCodes, lists }: Places, struct: Struct): void {
    if (hasErrorCode) this.add(struct.errorCode)
    for (const name of otherCodes) this.add(struct[name] as number | undefined)
    for (const { name, places } of lists) {
      const elements = struct[name] as readonly Struct[] | null | undefined
      if (elements) for (const each of elements) this.#walk(places, each)
    }
  }
}

function placesIn(fields: Fields, version: number): Places {
  // A tagged code only adds detail to the code beside it.
  const present = Object.entries(fields).filter(([, field]) => isPresent(field, version) && field.shape.tagNumber < 0)
  const lists = present.flatMap(([name, { shape }]) => {
    const places = placesIn(shape.element?.shape.fields ?? {}, version)
    return places.hasErrorCode || places.otherCodes.length + places.lists.length > 0 ? [{ name, places }] : []
  })
  const names = present.map(([name]) => name)
  return {
    hasErrorCode: names.includes('errorCode'),
    otherCodes: names.filter(each => each.endsWith('ErrorCode')),
    lists
  }
}
