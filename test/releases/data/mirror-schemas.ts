// What the writer and the test of mirror-schemas.tgz share.
import type { Test } from 'tap'
import { type Broker, brokerIn } from '../broker.ts'
import { SMALL } from '../settings.ts'
import { STORED_PORTS } from './brokers.ts'
import { valuesIn } from './labelled.ts'

export function startWithRegistry(t: Test, directory: string, name: 'source' | 'copy' | 'bare'): Promise<Broker> {
  const settings = { ...SMALL, 'moldau.schema.registry': 'on' }
  return brokerIn(t, directory, {
    logDirs: [name],
    settings,
    ...(name === 'source' && { port: STORED_PORTS.registry })
  })
}

/** Returns the id of a new schema, which has the name of its subject. */
export async function register(broker: Broker, name: string): Promise<number> {
  const schema = JSON.stringify({ type: 'record', name, fields: [{ name: 'item', type: 'string' }] })
  const { id } = await broker.http<{ id: number }>(`POST /subjects/${name}/versions`, { schema })
  return id
}

export async function produceBasket(broker: Broker, subject: string, item: string): Promise<void> {
  await register(broker, subject)
  await broker.ok(`produce baskets --schema ${subject}`, JSON.stringify({ item }))
}

export async function decodedItems(broker: Broker): Promise<string[]> {
  return (await valuesIn(broker, 'baskets --decode')).map(line => JSON.parse(line).item)
}

export const basketOffsets = (broker: Broker): Promise<string> => broker.ok('consume baskets --exit --format %o')
