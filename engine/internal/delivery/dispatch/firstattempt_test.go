package dispatch

import "testing"

func TestRouteIgnoresOnlyTheIDsOfAPath(t *testing.T) {
	f := func(a, b string, isSame bool) {
		t.Helper()
		routeA, _ := routeOf(a)
		routeB, _ := routeOf(b)
		if routeA == 0 || routeB == 0 || (routeA == routeB) != isSame {
			t.Errorf("%s has the route %d, and %s has %d", a, routeA, b, routeB)
		}
	}
	f("/orders/1", "/orders/4711", true)
	f("/orders/ord_a7/ship", "/orders/0190c1f2-7b3e/ship", true)
	f("/orders/1", "/users/1", false)
	f("/orders/1/ship", "/orders/1/cancel", false)
	f("/v1/orders/1", "/v2/orders/1", false)

	for path, want := range map[string]bool{"": false, "/": false, "/v2/reset": false, "/v1beta/reset": false, "/v2/orders/7": true, "/videos42": true} {
		if _, hasID := routeOf(path); hasID != want {
			t.Errorf("%q has an id: %t", path, hasID)
		}
	}
}
