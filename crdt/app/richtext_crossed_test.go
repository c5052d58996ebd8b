package app

import "testing"

// Each test here has a late edit that the author of a correction must carry over to restored or merged text.

// inBothOrders runs a test twice, so that each of the first two members wins the ties once.
func inBothOrders(t *testing.T, content string, test func(ann, bob, eve *bareDoc)) {
	t.Helper()
	for first := range 2 {
		team := newBareTeam(t, 3)
		team[first].write(applying(content))
		meetAll(team...)
		test(team[first], team[1-first], team[2])
	}
}

func TestRichTextALaterFormatOutranksOneThatACorrectionMoves(t *testing.T) {
	inBothOrders(t, `[{"insert":"abcd"}]`, func(ann, bob, eve *bareDoc) {
		ann.write(formatting("b", "color", "red"))
		eve.revertRich(eve.write(replacing("bc", "")))
		bob.pull(ann)
		bob.pull(eve)
		bob.write(formatting("b", "color", "blue"))

		eve.pull(bob)
		eve.showsMarkup("a[color=blue|b]cd")
	})
}

func TestRichTextTypedIntoAFormatThatACorrectionMovesKeepsIt(t *testing.T) {
	inBothOrders(t, `[{"insert":"abcd"}]`, func(ann, bob, _ *bareDoc) {
		ann.revertRich(ann.write(replacing("bc", "")))
		bob.write(bolding("a"))
		bob.pull(ann)
		bob.write(applying(`[{"retain":2},{"insert":"x","attributes":{"bold":true}}]`))

		ann.pull(bob)
		ann.showsMarkup("[bold|a]b[bold|x]cd")
	})
}

func TestRichTextAFormatOfRestoredTextKeepsItsEnd(t *testing.T) {
	inBothOrders(t, `[{"insert":"ab"}]`, func(ann, bob, _ *bareDoc) {
		ending := ann.write(applying(`[{"retain":2},{"insert":"z"}]`))
		ann.revertRich(ann.write(replacing("b", "")))
		bob.write(typing("y", "a"))
		bob.pull(ann)
		bob.write(typing("x", "z"))
		bob.write(bolding("bx"))
		ann.revertRich(ending)

		ann.pull(bob)
		ann.showsMarkup("ya[bold|bx]")
	})
}

func TestRichTextTextThatIsRestoredTwiceKeepsItsFormats(t *testing.T) {
	inBothOrders(t, `[{"insert":"abc","attributes":{"bold":true}}]`, func(ann, bob, _ *bareDoc) {
		redo := ann.revertRich(ann.revertRich(ann.write(replacing("bc", ""))))
		bob.write(formatting("c", "bold", nil))
		ann.meet(bob)
		bob.write(applying(`[{"retain":1},{"insert":"x","attributes":{"bold":true}}]`))
		ann.revertRich(redo)

		ann.pull(bob)
		ann.showsMarkup("[bold|axb]c", "[bold|ab]cx") // x takes the format of its place
	})
}

func TestRichTextAFormatDoesNotFollowTheLineEndThatYields(t *testing.T) {
	inBothOrders(t, `[{"insert":"a"}]`, func(ann, bob, _ *bareDoc) {
		ann.write(applying(`[{"retain":1},{"insert":"z"}]`))
		bob.write(formatting("a", "header", 1))
		bob.pull(ann)
		ann.write(formatting("a", "header", 1))
		bob.write(applying(`[{"retain":1},{"insert":"x","attributes":{"bold":true}}]`))

		bob.meet(ann)
		bob.showsMarkup("a[bold|x]z[header=1|\n]")
	})
}

func TestACopyThatIsDeletedDuringItsCorrectionStaysDeleted(t *testing.T) {
	inBothOrders(t, `[{"insert":"ab"}]`, func(ann, bob, eve *bareDoc) {
		ann.revertRich(ann.write(replacing("b", "")))
		eve.pull(ann)
		eve.write(replacing("b", ""))
		bob.write(typing("x", "b"))
		ann.pull(bob)

		ann.pull(eve)
		ann.showsMarkup("ax")
	})
}

func TestACopyThatIsDeletedDuringARedoAndUndoStaysDeleted(t *testing.T) {
	inBothOrders(t, `[{"insert":"abc"}]`, func(ann, bob, _ *bareDoc) {
		bob.write(bolding("c"))
		undo := ann.revertRich(ann.write(replacing("ab", "")))
		bob.pull(ann)
		bob.write(replacing("a", ""))
		ann.revertRich(ann.revertRich(undo))

		ann.pull(bob)
		ann.showsMarkup("b[bold|c]")
	})
}
