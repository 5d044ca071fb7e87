// Renders the table of permissions for docs/reference/permissions.md. APIs that need the same permissions share a line.
import type { Permission } from './base/check.ts'
import { DEFINITIONS } from './index.ts'

export function permissionsAsMarkdown(): string {
  const apisByPermissions = new Map<string, string[]>()
  for (const { api, permissions } of DEFINITIONS) {
    const text = Object.values(permissions).map(inWords).join('; ') || 'none'
    apisByPermissions.set(text, [...(apisByPermissions.get(text) ?? []), api.name])
  }
  const lines = [...apisByPermissions].map(([text, apis]) => `| ${apis.join(', ')} | ${text} |`)
  return ['| API | Permissions |', '|---|---|', ...lines].join('\n')
}

/** Operations are spelled as in kafka-acls, for example DescribeConfigs. */
function inWords({ operation, kind, note }: Permission): string {
  const spelled = operation.toLowerCase().replace(/(?:^|_)(.)/g, (_, first: string) => first.toUpperCase())
  return `${spelled} on the ${kind.toLowerCase().replace('_', ' ')}${note === '' ? '' : ` (${note})`}`
}
