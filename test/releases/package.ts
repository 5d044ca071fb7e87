// Loads the built package by its name, through the `exports` of package.json, as an application does.
import { createRequire } from 'node:module'

export interface Entries {
  moldau: typeof import('../../clients/entry.ts')
  'moldau/kafkajs': Omit<typeof import('kafkajs'), 'Kafka'> &
    Pick<typeof import('../../clients/kafkajs/index.ts'), 'Kafka'>
  'moldau/queue': typeof import('../../clients/queue/index.ts')
}

export function imported<Name extends keyof Entries>(name: Name): Promise<Entries[Name]> {
  return import(name)
}

export function required<Name extends keyof Entries>(name: Name): Entries[Name] {
  return createRequire(import.meta.url)(name)
}
