// The light and the dark theme. The system decides until the user has chosen.
import { html } from './preact.js'

const root = document.documentElement
root.dataset.theme = localStorage.getItem('theme') ?? ''

function toggle() {
  const dark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches
  root.dataset.theme = dark ? 'light' : 'dark'
  localStorage.setItem('theme', root.dataset.theme)
}

export const ThemeButton = () => html`
  <button class="btn quiet" aria-label="Switch between the light and the dark theme" onClick=${toggle}>
    <svg width="14" height="14" viewBox="0 0 14 14" aria-hidden="true">
      <circle cx="7" cy="7" r="6" fill="none" stroke="currentColor" stroke-width="1.4" />
      <path d="M7 1a6 6 0 0 1 0 12z" fill="currentColor" />
    </svg>
  </button>`
