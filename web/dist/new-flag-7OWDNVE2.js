import{a as o,b as r,c as m,d as p}from"./chunk-SNG6YVI5.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
