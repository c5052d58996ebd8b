# sh inspect.sh FOLLOWER_PID: the hook of a follower. It writes "FOLDER CID VERDICT" to $REPORTS.
verdict=ok
if [ -e "$FOLLOW_DIR/app.db" ]; then
	copy=$(mktemp -d) # opening a database writes to it
	cp "$FOLLOW_DIR"/app.db* "$copy"
	verdict=$(sqlite3 "$copy/app.db" "pragma integrity_check(1); select 'unbalanced' from (select sum(balance) as total from accounts) where total != 0" 2>&1)
	rm -r "$copy"
fi
case $FOLLOW_DIR in
*/build-?) [ "$(ls "$FOLLOW_DIR/dist/assets" | wc -l)" -ge 9 ] || verdict="the guard has let a deleted build pass" ;;
esac
# The successor of a killed follower may have changed the files meanwhile, and runs the hook again.
kill -0 "$1" 2>/dev/null || exit 0
if leaks=$(grep -rlF --exclude-dir=.p2pnode "$SECRET" "$FOLLOW_DIR"); then
	verdict="excluded bytes in $leaks"
fi
echo "${FOLLOW_DIR##*/} $FOLLOW_CID $(echo "$verdict" | tr '\n' ' ')" >>"$REPORTS"
