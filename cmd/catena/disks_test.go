package main

import "catena/chain"

func (d *dataDirs) setDevice(id chain.StoreID, on device) {
	d.byStore.Store(id, dataDir{device: on, fs: d.get(id).fs})
}

func (d *dataDirs) forgetDevices() {
	for id := range d.byStore.Range {
		d.setDevice(id.(chain.StoreID), device{})
	}
}
