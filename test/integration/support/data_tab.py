"""The dashboard's Data tab, used as a person uses it. With PHALANX_BROWSER=firefox, that is the browser."""

import json
import os
import urllib.parse

from support.background import Background
from support.browser import Browser
from support.firefox import Firefox
from support.story import expect

KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, "ArrowLeft": 37, "ArrowRight": 39, "ArrowDown": 40, "/": 191,
             "e": 69, "n": 78, "z": 90}


def start_dashboard(story, address, *words, **environment):
    """The command, with its URL as `url`."""
    command = Background(story, address, "dashboard", *words, **environment).wait_for("\n")
    command.url = command.output().split()[0]
    expect(command.url.startswith("http://"), command.output())
    return command


def show_values(browser):
    """Turns the switch on, also if the page's modules have not run yet."""
    browser.evaluate("((box) => { sessionStorage.setItem('shows-values', true); box?.checked || box?.click(); })"
                     "(document.getElementById('show-values'))")


def visible(selector):
    return f"[...document.querySelectorAll({json.dumps(selector)})].filter((node) => node.checkVisibility())"


class DataTab(Firefox if os.environ.get("PHALANX_BROWSER") == "firefox" else Browser):
    def __init__(self, story, url, width=1440, shows_values=True):
        super().__init__(story)
        self.shows_values = shows_values
        self.resize(width)
        self.open(url + "#data")

    def open(self, url):
        super().open(url)
        if self.shows_values:
            show_values(self)

    def is_shown(self, selector):
        return self.evaluate(f"{visible(selector)}.length > 0")

    def see(self, selector, text=""):
        """Waits for a visible element that contains the text."""
        self.wait(f"{visible(selector)}.some((node) => node.textContent.includes({json.dumps(text)}))",
                  f"{text!r} in {selector}")

    def click(self, text, selector="button"):
        self.wait(f"(() => {{ const node = {visible(selector)}.find((one) => one.textContent === {json.dumps(text)});"
                  " (node?.closest('a') ?? node)?.focus(); node?.click(); return Boolean(node); })()",
                  f"{selector} with the text {text!r}")

    def scroll_to(self, node):
        """Returns the position. That is a whole pixel, because Firefox would round a fraction some time later."""
        return self.evaluate(f"scrollTo(0, Math.ceil(scrollY + {node}.getBoundingClientRect().bottom - innerHeight));"
                             " scrollY")

    def key(self, *names, control=False):
        for name in names:
            self.press(name, name, KEY_CODES[name], control)

    def go(self, link):
        self.evaluate(f"new Promise((done) => {{ const hash = '{link}'; if (location.hash === hash) done();"
                      " addEventListener('hashchange', () => done()); location.hash = hash; })")

    def select(self, key):
        """Goes to a key by its link."""
        self.go(f"#data?key={urllib.parse.quote(key)}")
        self.wait(f"{visible('#value')}.some((node) => !node.textContent.includes('Loading…'))"
                  f" || {visible('#editor')}.length > 0", f"the key {key!r}")

    def select_folder(self, folder):
        self.go(f"#data?prefix={urllib.parse.quote(folder)}")

    def focused(self):
        """The ID of the element that has the focus, or else its text."""
        return self.evaluate("document.activeElement.id || document.activeElement.textContent.slice(0, 80)")

    def see_revision(self, revision):
        self.wait(f"document.getElementById('data-as-of').textContent.includes('revision {revision},')", "a refresh")

    def see_rows(self, names, selector="#tree"):
        """Each name is indented by its level."""
        self.wait(f"JSON.stringify({visible(selector + ' a')}.map((row) => ' '.repeat(row.ariaLevel - 1) +"
                  f" row.children[1].textContent)) === JSON.stringify({json.dumps(names)})", f"the rows {names[:20]}")

    def fill(self, selector, text, old=None):
        """Types the text in place of `old`, or of all that the field has."""
        self.see(selector)
        start = "0" if old is None else f"field.value.indexOf({json.dumps(old)})"
        length = "field.value.length" if old is None else len(old)
        is_found = self.evaluate(f"(() => {{ const field = document.querySelector('{selector}'); field.focus();"
                                 f" field.setSelectionRange({start}, {start} + {length}); return {start} >= 0; }})()")
        expect(is_found, old, "is not in", selector)
        self.type(text)

    def draft(self):
        return self.evaluate(f"{visible('#editor-text')}[0]?.value")

    def edit(self, key, old, new):
        """Up to the review."""
        self.select(key)
        self.click("Edit")
        self.fill("#editor-text", new, old)
        self.click("Review changes")

    def add(self, key, value):
        """Types a new key, from its folder."""
        self.click("New key")
        self.fill("#editor-name", key)
        self.fill("#editor-text", value)

    def saved_revision(self, text="Saved"):
        self.see("#outcome-text", text)
        return int(self.text("#outcome-text").split()[-1].rstrip("."))

    def review_rollback(self, revision):
        """To before that revision, in the selected folder."""
        self.click("Roll back to before this…", f"#revisions li[data-key$=' {revision}'] button")
        self.wait("document.getElementById('review-summary').textContent !== 'Comparing…'", "the review")

    def changes(self, selector):
        """The changed lines of a diff, each after its sign."""
        return self.evaluate(f"{visible(selector + ' :is(.is-del, .is-ins)')}"
                             ".map((row) => (row.matches('.is-del') ? '-' : '+') + row.textContent)")

    def is_in_sight(self, selector):
        return self.evaluate(f"{visible(selector)}.map((node) => node.getBoundingClientRect())"
                             ".some((box) => box.top >= 0 && box.bottom <= innerHeight)")

    def expect_whole_words(self, selector):
        """At 1,280 pixels, no line of these links ends within a word."""
        self.resize(1280)
        broken = self.evaluate(f"""{visible(selector)}.flatMap(({{ firstChild: text }}) =>
            [...text.data.matchAll(/\\S+/g)].filter(({{ 0: word, index }}) => {{
                const range = new Range();
                range.setStart(text, index);
                range.setEnd(text, index + word.length);
                return range.getClientRects().length > 1;
            }}).map(([word]) => word))""")
        expect(self.is_shown(selector) and broken == [], selector, broken)

    def expect_to_fit(self):
        for width in (360, 1440):
            self.resize(width)
            self.wait(f"document.documentElement.scrollWidth <= {width} && innerWidth === {width}",
                      f"that it fits {width} pixels")

    def expect_quiet(self, *statuses):
        """The browser logs a response with an error status, and these are expected."""
        self.evaluate("1")  # takes in what the browser has told until now
        others = [text for text in self.complaints if not any(f"status of {status} " in text for status in statuses)]
        expect(others == [], others)
