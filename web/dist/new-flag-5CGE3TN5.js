import{a as o,b as r,c as m,d as p}from"./chunk-H4ZWXUCX.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
