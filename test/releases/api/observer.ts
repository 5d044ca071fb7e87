// Collects the JSON fields and the metrics that a test encounters, in the notation of the name lists.
import type { Broker } from '../broker.ts'
import type { Shell } from '../shell.ts'

export class Observer {
  /** Each field as `LABEL: path`, and each primitive value other than null also as `LABEL: path type`. */
  readonly fields = new Set<string>()
  /** Each metric as `name type`, and each of its labels as `name{label}`. */
  readonly metrics = new Set<string>()

  record<T>(label: string, value: T, path = ''): T {
    if (path !== '') this.fields.add(`${label}: ${path}`)
    if (Array.isArray(value)) {
      for (const each of value) this.record(label, each, `${path}[]`)
    } else if (typeof value === 'object') {
      for (const [key, each] of Object.entries(value ?? {})) this.record(label, each, `${path}.${key}`)
    } else {
      this.fields.add(`${label}: ${path} ${typeof value}`)
    }
    return value
  }

  /** The label is the command up to its first flag. */
  async json<T>(shell: Shell, line: string): Promise<T> {
    return this.record(line.replace(/ -.*/, ''), await shell.json<T>(line))
  }

  /** The label is the request without its query. */
  async http<T>(broker: Broker, request: string, body?: object): Promise<T> {
    return this.record(request.replace(/\?.*/, ''), await broker.http<T>(request, body))
  }

  async scrape(broker: Broker): Promise<string> {
    const text = await broker.http<string>('/metrics')
    for (const [, name, type] of text.matchAll(/^# TYPE (\S+) (\w+)/gm)) this.metrics.add(`${name} ${type}`)
    for (const [, name, labels] of text.matchAll(/^(\w+)\{(.*)\} /gm)) {
      for (const [, label] of labels!.matchAll(/(\w+)="(?:[^"\\]|\\.)*"/g)) this.metrics.add(`${name}{${label}}`)
    }
    return text
  }
}

/** The lists of 0.1.0 and 0.2.0 contain metrics without their types and labels. */
export const metricNames = (text: string): string[] => text.match(/(?<=^# TYPE )\S+/gm) ?? []
