// The payload of a record with a JSON Schema is JSON in UTF-8.
import { isUtf8 } from 'node:buffer'
import { type Codec, SchemaError } from '../../base/format.ts'
import { parseJson, printJson } from '../../base/json-tree.ts'
import type { Subschema } from '../model.ts'
import { pathText } from '../paths.ts'
import { PlainValue } from '../values.ts'
import { Validator } from './validator.ts'

export function jsonCodec(schema: Subschema, title: string | undefined): Codec {
  const validator = new Validator(schema)
  function check(text: string): void {
    const refusal = validator.refusalOf(new PlainValue(text))
    if (refusal !== null) throw new SchemaError(`${pathText(title, refusal.path, 'the value')}: ${refusal.problem}`)
  }
  return {
    // Serializers do not validate by default, and a record that does not fit its schema can still be read.
    decode: payload => printJson(parseJson(textOf(payload))),
    check: payload => check(textOf(payload)),
    encode(json) {
      check(json)
      return Buffer.from(printJson(parseJson(json)))
    }
  }
}

function textOf(payload: Buffer): string {
  if (!isUtf8(payload)) throw new SchemaError('the payload is not UTF-8')
  return payload.toString()
}
