import{a as o,b as r,c as m,d as p}from"./chunk-PX734N6P.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
