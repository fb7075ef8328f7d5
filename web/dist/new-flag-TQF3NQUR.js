import{a as o,b as r,c as m,d as p}from"./chunk-R727FAT6.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
