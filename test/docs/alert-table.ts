// Renders the rules of docs/alerts.yml as the table in docs/reference/alerts.md.

export function alertsAsMarkdown(rules: string): string {
  const rows = rules
    .split('- alert: ')
    .slice(1)
    .map(rule => {
      const name = rule.slice(0, rule.indexOf('\n'))
      const severity = /severity: (\w+)/.exec(rule)?.[1]
      const wait = /\bfor: (\w+)/.exec(rule)?.[1] ?? '0s'
      const summary = /summary: "?(.*?)"?$/m.exec(rule)?.[1] ?? ''
      const text = summary.replace(/\{\{ \$(?:labels\.)?(\w+).*?\}\}/g, '_$1_')
      return `| \`${name}\` | ${severity} | ${wait} | ${text} |`
    })
  return ['| Alert | Severity | Duration | Summary |', '|---|---|---|---|', ...rows].join('\n')
}
