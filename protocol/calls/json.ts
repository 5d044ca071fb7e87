// JSON inside the fields of calls.
import { MoldauError } from '../failure.ts'

export function jsonBytes(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}

/** Does not check the fields. Throws ERR_MALFORMED with `message` if the text is not JSON. */
export function parseObject<Value>(json: Buffer | string, message: string): Value {
  try {
    return { ...JSON.parse(json.toString()) }
  } catch (cause) {
    throw new MoldauError('ERR_MALFORMED', message, { cause })
  }
}
