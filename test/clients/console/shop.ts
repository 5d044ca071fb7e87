// A broker with the topics and subjects of a shop, and a client of its /api.
import assert from 'node:assert/strict'
import type { Test } from 'tap'
import type { TSchema } from 'typebox'
import { Value } from 'typebox/value'
import { type Reference, RegistryClient } from '../../../clients/operations/schemas/client.ts'
import { registryOf } from '../../../clients/operations/schemas/through-broker.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { field, record } from '../../protocol/schema-formats/avro/schemas.ts'
import { startConsole } from './console-process.ts'
import { send } from './secured-console.ts'

const ON = 'moldau.schema.registry=on'
export const TO_ADDRESS = { name: 'shop.Address', subject: 'shop/address', version: 1 }
export const FIELDS = [field('id', 'long'), field('to', 'Address')]
export const EMAIL = field('email', ['null', 'string'], { default: null })
export const ORDER = '{"id":9007199254740993,"to":{"city":"Brno"},"email":null}'

export async function startShop(t: Test) {
  const { address, remote } = await startConsole(t, [ON])
  const client = new RegistryClient(registryOf(remote))
  const register = (subject: string, schema: unknown, ...references: Reference[]): Promise<number> =>
    client.register(subject, { schemaType: 'AVRO', schema: JSON.stringify(schema), references })
  const fill = async (): Promise<void> => {
    await createEach(
      remote,
      ['orders', 'events'].map(name => ({ name, partitions: 1 }))
    )
    await register('shop/address', record('shop.Address', field('city', 'string')))
    await register('orders-value', record('shop.Order', ...FIELDS), TO_ADDRESS)
    await register('orders-value', record('shop.Order', ...FIELDS, EMAIL), TO_ADDRESS)
    await register('orders-key', 'string')
  }
  const ask = async (line: string, body?: unknown) => {
    const [method, path] = line.replace(' ', ' /api/').split(' ')
    const { status, text } = await send(address, { path }, `${method} /`, body)
    return { status, data: JSON.parse(text) }
  }
  const read = async (path: string, schema: TSchema) => {
    const { status, data } = await ask(`GET ${path}`)
    assert.deepEqual([status, ...Value.Errors(schema, data)], [200], JSON.stringify(data))
    return data
  }
  return { address, client, register, fill, ask, read }
}
