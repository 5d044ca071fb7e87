// Rejects invalid values of the options in options.ts when a producer or consumer is created.
import { inspect } from 'node:util'
import { kafkajs } from './hooks/stock.ts'

export function invalidOption(name: string, expected: string, value: unknown): Error {
  return new kafkajs.KafkaJSNonRetriableError(`The option ${name} must be ${expected}, but is ${inspect(value)}`)
}

export function checkPositive<T>(options: T, ...names: (keyof T & string)[]): void {
  for (const name of names) {
    const value = options[name]
    if (value !== undefined && !(typeof value === 'number' && value > 0))
      throw invalidOption(name, 'a positive number', value)
  }
}
