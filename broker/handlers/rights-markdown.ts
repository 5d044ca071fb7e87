// Renders the table of rights for docs/reference/permissions.md. APIs that need the same rights share a line.
import type { Right } from './base/check.ts'
import { DEFINITIONS } from './index.ts'

export function rightsAsMarkdown(): string {
  const apisByRights = new Map<string, string[]>()
  for (const { api, rights } of DEFINITIONS) {
    const text = Object.values(rights).map(inWords).join('; ') || 'none'
    apisByRights.set(text, [...(apisByRights.get(text) ?? []), api.name])
  }
  const lines = [...apisByRights].map(([text, apis]) => `| ${apis.join(', ')} | ${text} |`)
  return ['| API | Permissions |', '|---|---|', ...lines].join('\n')
}

/** Operations are spelled as in kafka-acls, for example DescribeConfigs. */
function inWords({ operation, kind, note }: Right): string {
  const spelled = operation.toLowerCase().replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase())
  return `${spelled} on the ${kind.toLowerCase().replace('_', ' ')}${note === '' ? '' : ` (${note})`}`
}
