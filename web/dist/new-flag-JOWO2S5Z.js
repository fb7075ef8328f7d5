import{a as o,b as r,c as m,d as p}from"./chunk-K2NMBFMU.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
