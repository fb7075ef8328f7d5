import{a as o}from"./chunk-QQRSHU62.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{o as letEditorsKill};
