// An object store in a bucket of S3, or of a server that behaves like it. An answer counts only if it has S3's form: a
// proxy's 404 is no missing object, and its page of HTML is no empty listing.

import { andMore } from '../../../protocol/listing.ts'
import { type S3Address, urlOf } from '../address.ts'
import { batchesOf, Calls, partsOfKey, storeFailure } from '../calls.ts'
import type { ByteRange, ObjectStore, StoreEntry } from '../store.ts'
import { BucketClient, failureOfCode, passingFailure, type S3Options, type S3Request } from './bucket-client.ts'
import type { HttpAnswer } from './http-client.ts'
import { elementsOf, escaped, textOf } from './xml.ts'

interface Page {
  readonly entries: StoreEntry[]
  /** Null on the last page. */
  readonly token: string | null
}

const DELETE_KEYS_MAX = 1000
const SINGLE_DELETES = 16

export class S3Store implements ObjectStore {
  readonly url: string
  readonly #prefix: string
  readonly #calls: Calls
  readonly #client: BucketClient
  readonly #putHeaders: Readonly<Record<string, string>>
  /** Some servers, such as Google's, delete only one object with each request. */
  #deletesMany = true

  constructor(address: S3Address, options: S3Options) {
    this.url = urlOf(address)
    this.#prefix = address.prefix
    this.#calls = new Calls(this.url, options)
    this.#client = new BucketClient(address, options)
    const { algorithm, keyId } = options.encryption
    this.#putHeaders = {
      'content-type': 'application/octet-stream',
      ...((algorithm || keyId) && { 'x-amz-server-side-encryption': algorithm || 'aws:kms' }),
      ...(keyId && { 'x-amz-server-side-encryption-aws-kms-key-id': keyId })
    }
  }

  async put(key: string, pieces: readonly Buffer[]): Promise<void> {
    await this.#send(`write ${key}`, () => ({
      method: 'PUT',
      key: this.#full(key),
      headers: this.#putHeaders,
      body: pieces,
      read: ({ status, body }) => (status === 200 && body.toString().trim() === '') || undefined
    }))
  }

  get(key: string, range?: ByteRange): Promise<Buffer | null> {
    return this.#send(`read ${key}`, () => ({
      method: 'GET',
      key: this.#full(key),
      headers: range ? { range: `bytes=${range.position}-${range.position + range.length - 1}` } : {},
      into: range?.into,
      read(answer, code) {
        if (answer.status === 404 && code === 'NoSuchKey') return null
        if (answer.status === 416 && range) return Buffer.alloc(0)
        if (answer.status === 200 && !range) return answer.body
        return range && (answer.status === 200 || answer.status === 206) ? bytesIn(answer, range) : undefined
      }
    }))
  }

  async *list(folder: string, after = ''): AsyncGenerator<readonly StoreEntry[]> {
    const prefix = this.#prefix + folder
    const start: Record<string, string> = after === '' ? {} : { 'start-after': prefix + after }
    let token: string | null = null
    do {
      const from: string | null = token
      const page: Page = await this.#send(`list ${folder || 'its content'}`, () => ({
        method: 'GET',
        query: {
          'list-type': '2',
          delimiter: '/',
          prefix,
          ...(from === null ? start : { 'continuation-token': from })
        },
        read: ({ status, body }) => (status === 200 ? pageIn(body.toString(), prefix, from) : undefined)
      }))
      yield page.entries
      token = page.token
    } while (token !== null)
  }

  async deleteObjects(keys: readonly string[]): Promise<void> {
    for (const batch of batchesOf(keys, DELETE_KEYS_MAX)) {
      if (batch.length > 1 && this.#deletesMany) {
        if (await this.#deleteMany(batch)) continue
        this.#deletesMany = false
      }
      for (const some of batchesOf(batch, SINGLE_DELETES)) await Promise.all(some.map(key => this.#deleteOne(key)))
    }
  }

  close(): void {
    this.#calls.close()
    this.#client.close()
  }

  #deleteOne(key: string): Promise<boolean> {
    return this.#send(`delete ${key}`, () => ({
      method: 'DELETE',
      key: this.#full(key),
      read: ({ status, body }, code) => (status < 300 && body.length === 0) || code === 'NoSuchKey' || undefined
    }))
  }

  /** False if the server does not know this request. */
  #deleteMany(keys: readonly string[]): Promise<boolean> {
    return this.#send(`delete ${keys[0]} ${andMore(keys.length - 1)}`, () => {
      const objects = keys.map(key => `<Object><Key>${escaped(this.#full(key))}</Key></Object>`)
      return {
        method: 'POST',
        query: { delete: '' },
        headers: { 'content-type': 'application/xml' },
        body: [Buffer.from(`<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`)],
        read({ status, body }, code) {
          if (status === 405 || status === 501 || /^(NotImplemented|InvalidArgument|MalformedXML)$/.test(code))
            return false
          // An empty answer does not say that anything was deleted.
          if (status < 300 && body.length === 0) return false
          return status === 200 ? areDeleted(body.toString()) : undefined
        }
      }
    })
  }

  #send<T>(what: string, request: () => S3Request<T>): Promise<T> {
    return this.#calls.run(what, async call => await this.#client.send(request(), call))
  }

  #full(key: string): string {
    return this.#prefix + partsOfKey(key).join('/')
  }
}

/** A server may ignore the range and send the whole object, or send the range with the status 200. */
function bytesIn({ status, headers, body }: HttpAnswer, { position, length }: ByteRange): Buffer {
  const told = headers['content-range']
  if (told === undefined && status === 200) return Buffer.from(body.subarray(position, position + length))
  const [, first, last, size] = /^bytes (\d+)-(\d+)\/(\d+|\*)$/.exec(told ?? '')?.map(Number) ?? []
  const endsRight = body.length === length || (body.length < length && position + body.length === size)
  if (first === position && last === position + body.length - 1 && endsRight) return body
  throw passingFailure(`the server has sent other bytes than the ${length} from byte ${position} on`)
}

function pageIn(xml: string, prefix: string, usedToken: string | null): Page | undefined {
  if (!xml.includes('<ListBucketResult')) return undefined
  if (!xml.includes('</ListBucketResult>')) throw passingFailure('the listing is incomplete')
  const entries: StoreEntry[] = []
  const add = (key: string, sizeInBytes: number | null): void => {
    if (!key.startsWith(prefix)) throw storeFailure('the listing has keys that were not asked for')
    // Consoles make an empty object with the name of each folder.
    if (key.length === prefix.length) return
    // A slice of the page would keep the whole page in memory.
    entries.push({ name: Buffer.from(key.slice(prefix.length).replace(/\/$/, '')).toString(), sizeInBytes })
  }
  for (const each of elementsOf(xml, 'Contents')) {
    const key = textOf(each, 'Key')
    add(key, key.endsWith('/') ? null : Number(textOf(each, 'Size')))
  }
  for (const each of elementsOf(xml, 'CommonPrefixes')) add(textOf(each, 'Prefix'), null)
  if (textOf(xml, 'IsTruncated').trim() !== 'true') return { entries, token: null }
  const token = textOf(xml, 'NextContinuationToken')
  if (token === '' || token === usedToken) throw storeFailure('the server cannot continue its listing')
  return { entries, token }
}

/** The answer lists the failures. */
function areDeleted(xml: string): true | undefined {
  for (const each of elementsOf(xml, 'Error')) {
    const code = textOf(each, 'Code')
    if (code === 'NoSuchKey') continue
    const why = `${code} for ${textOf(each, 'Key')}`.replace(/\s+/g, ' ').slice(0, 400)
    throw failureOfCode(code, why)
  }
  return /<\/DeleteResult>|<DeleteResult[^<>]*\/>/.test(xml) || undefined
}
