import{a as o,b as r,c as m,d as p}from"./chunk-UO5CV7IP.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
