import{a as o,b as r,c as m,d as p}from"./chunk-4EQZE67S.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
