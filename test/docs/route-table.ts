// Renders the routes of /api as the table in docs/reference/http-api.md.
import { ROUTES } from '../../clients/console/api/app.ts'
import { markdownTable, plainText } from './generated.ts'

interface Schema {
  readonly description?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly enum?: readonly string[]
  readonly anyOf?: readonly Schema[]
  readonly const?: string
  readonly default?: unknown
  readonly maximum?: number
  readonly required?: readonly string[]
}

export function routesAsMarkdown(): string {
  const rows = ROUTES.map(({ method, url, summary, needs, query, body }) => {
    const inQuery = fields(query).map(field => (method === 'GET' ? field : `${field} in the query`))
    const input = [...inQuery, ...fields(body)].join(', ')
    return [`\`${method} ${url}\``, plainText(summary), input, needs.replace(/\{(\w+)\}/g, '_$1_')]
  })
  return markdownTable(['Route', 'Description', 'Input', 'Permissions'], rows)
}

function fields({ properties = {}, required = [] }: Schema = {}): string[] {
  return Object.entries(properties).map(([name, field]) => {
    const shown = required.includes(name) ? `**\`${name}\`**` : `\`${name}\``
    const description = field.description ?? valuesOf(field)
    return description === '' ? shown : `${shown} (${plainText(description)})`
  })
}

function valuesOf(field: Schema): string {
  const choices = field.enum ?? (field.anyOf ?? [field]).flatMap(choice => choice.const ?? [])
  if (choices.length > 0) return choices.join(', ')
  return field.default === undefined || field.maximum === undefined
    ? ''
    : `${field.default} by default, up to ${field.maximum}`
}
