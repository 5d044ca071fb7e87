// The generated parts of a Markdown page. Each stands between `<!-- mark -->` and `<!-- /mark -->`.

export function withMarkedText(page: string, mark: string, text: string): string {
  const marked = new RegExp(`(?<=<!-- ${mark} -->\\n).*?(?=<!-- /${mark} -->)`, 's')
  if (!marked.test(page)) throw new Error(`the page has no mark ${mark}`)
  return page.replace(marked, () => `${text}\n`)
}
