import{a as o,b as r,c as m,d as p}from"./chunk-E5DGDPGT.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
